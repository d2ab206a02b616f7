import { ServerSuffrage } from '../../../raft/configuration.ts';
import { FaultInjector } from '../../../testing/sim/faults/fault-injector.ts';
import {
  corruptionFaults,
  type FaultKind,
  swarmFaults,
} from '../../../testing/sim/faults/fault-kinds.ts';
import { injectFault, type ProgramFault } from '../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { drawSwarm } from '../../../testing/sim/world/profile.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import { newWorld, randomStreams, type TracedWorld } from '../../../testing/sim/world/world.ts';
import { drawReplicaProfile } from '../replica/profiles.ts';
import { CallHistory } from './call-history.ts';
import { Service } from './service.ts';
import { RunningServer } from './simulated-cluster.ts';

const FAULT_PHASE_MS = 5000;
/** The timeout for each wait outside the fault phase. */
const WAIT_TIMEOUT_MS = 60_000;
/** The fraction of runs whose faults begin before the cluster exists. */
const EARLY_FAULTS_FRACTION = 0.3;
/** These need a second cluster, a watched transport, or an operator who replaces disks. */
const UNSUPPORTED_FAULTS: readonly FaultKind[] = [
  'wrong-address',
  'non-member',
  ...corruptionFaults,
];

/** The result of one run. */
export interface ClusterRunResult {
  readonly violation: string | null;
  /** How often each fault struck, and how the calls ended. */
  readonly counts: ReadonlyMap<string, number>;
  readonly trace: readonly string[];
}

/** Extends a fault beyond an election. */
function prolonged(kind: FaultKind): ProgramFault {
  return { name: `long-${kind}`, inject: (how) => injectFault(kind, { ...how, durationMs: 2000 }) };
}

function restartAt(host: SimNode, address: string): void {
  host.crash('kill');
  host.address = address;
  host.start();
}

/** Services on `serveCluster` that crash, move and lose their disks, with no operator. */
class ClusterRun {
  readonly #world: TracedWorld;
  readonly #hosts: SupervisedCluster<RunningServer>;
  readonly #history: CallHistory;
  readonly #injector: FaultInjector;
  readonly #areFaultsEarly: boolean;
  readonly #services = new Map<SimNode, Service>();
  /** Makes every process name, new ID and new address unique. */
  #serial = 0;

  constructor(seed: number, traceLines: number) {
    const random = randomStreams(seed)('setup');
    const profile = drawReplicaProfile(random, { nodes: oneOf(random, [3, 3, 3, 5, 2, 1]) });
    this.#world = newWorld({ seed, profile, rules: [], traceLines });
    this.#history = new CallHistory(this.#violated);
    this.#hosts = new SupervisedCluster(this.#world, (host, process) => this.#boot(host, process));
    for (const id of 'abcde'.slice(0, profile.nodes)) this.#hosts.add(id);
    this.#areFaultsEarly = random.next() < EARLY_FAULTS_FRACTION;
    const shared = drawSwarm<FaultKind>(random, swarmFaults).kinds.filter(
      (kind) => !UNSUPPORTED_FAULTS.includes(kind),
    );
    const all: ProgramFault[] = [
      { name: 'shutdown', inject: ({ node, durationMs }) => this.#shutDown(node, durationMs) },
      { name: 'move', inject: ({ node }) => this.#move(node) },
      { name: 'replaced-disk', inject: ({ node }) => this.#replaceDisk(node) },
      ...(['kill', 'pause', 'isolate'] as const).map(prolonged),
    ];
    const own = all.filter(() => random.next() < 0.7);
    const kinds = [...shared, ...own, ...own];
    const everyMs = oneOf(random, [300, 600, 1200]);
    const faults = this.#world.randomFor('faults');
    this.#injector = new FaultInjector(this.#hosts, faults, kinds, everyMs, null);
  }

  async run(): Promise<ClusterRunResult> {
    const { checker, trace } = this.#world;
    this.#hosts.start();
    if (!this.#areFaultsEarly) await this.#waitFor('the cluster to form', () => this.#isWhole());
    this.#injector.start();
    await this.#hosts.until(() => false, FAULT_PHASE_MS);
    this.#injector.stop();
    await this.#waitFor('every server to join', () => this.#isWhole());
    await this.#checkService();
    await this.#waitFor('every server to stop', this.#hosts.shutDown());
    const { violation } = checker;
    return {
      violation: violation && `${violation.invariant}: ${violation.message}`,
      counts: new Map([...this.#injector.injected, ...this.#history.counts]),
      trace: trace.tail(),
    };
  }

  readonly #violated = (rule: string, message: string): void =>
    this.#world.checker.violated(rule, message);

  async #boot(host: SimNode, process: SimProcess): Promise<RunningServer> {
    const history = this.#history;
    const server = await RunningServer.start(host, process, {
      isFragmented: host.random.next() < 0.15,
      respond(command, position) {
        history.applied(command, position);
        return position;
      },
    });
    const seeds = () => this.#hosts.nodes.map(({ address }) => address);
    const context = { history, seeds, violated: this.#violated };
    this.#services.set(host, new Service(server, this.#newName(`${host.id}#`), context));
    return server;
  }

  #newName(prefix: string): string {
    this.#serial += 1;
    return prefix + this.#serial;
  }

  #serviceOn(host: SimNode): Service | undefined {
    const service = this.#services.get(host);
    return service?.server === host.running && !host.hasStopped ? service : undefined;
  }

  /** True if every server has joined, and has exactly the running servers as its voters. */
  #isWhole(): boolean {
    const { nodes } = this.#hosts;
    if (!nodes.every((host) => this.#serviceOn(host)?.hasJoined)) return false;
    const wanted = String(
      nodes.map(({ id, address }) => [id, address, ServerSuffrage.Voter]).sort(),
    );
    return nodes.every(({ raft }) => {
      const { servers = [] } = raft?.getConfiguration().configuration() ?? {};
      return (
        String(servers.map(({ id, address, suffrage }) => [id, address, suffrage]).sort()) ===
        wanted
      );
    });
  }

  #shutDown(host: SimNode, downMs: number): boolean {
    const server = this.#serviceOn(host)?.server;
    const exit = (): void => {
      if (server?.process.isAlive) this.#hosts.crash(host, 'kill', downMs);
    };
    server?.process.deliver(0, async () => {
      await server.raft.shutdown().error();
      this.#world.scheduler.schedule(0, exit);
    });
    return server !== undefined;
  }

  /** One change at a time: a majority that has moved cannot find each other. */
  #move(host: SimNode): boolean {
    if (!this.#isWhole() || !this.#hosts.nodes.some((one) => one === host)) return false;
    restartAt(host, this.#newName('sim:moved'));
    return true;
  }

  #replaceDisk(host: SimNode): boolean {
    const old = this.#hosts.nodes.find((one) => one === host);
    if (old === undefined || this.#hosts.nodes.length < 3 || !this.#isWhole()) return false;
    this.#hosts.lose(old);
    const successor = this.#hosts.add(this.#newName('new'));
    successor.address = old.address;
    successor.start();
    return true;
  }

  /** Without faults, every call ends, and every server can write and read. */
  async #checkService(): Promise<void> {
    const current = () => this.#hosts.nodes.flatMap((host) => this.#serviceOn(host) ?? []);
    const served = new Set<Service>();
    const asked = new Set<Service>();
    await this.#waitFor('every server to write and read', () => {
      for (const service of current()) {
        if (asked.has(service)) continue;
        asked.add(service);
        service.isCalling = false;
        service.server.process.deliver(0, async () => {
          // A connection that a fault has broken may leave one more write in doubt.
          if ((await service.write(0)) && (await service.read(0))) served.add(service);
          else asked.delete(service);
        });
      }
      return this.#isWhole() && current().every((one) => served.has(one) && one.pending === 0);
    });
  }

  async #waitFor(what: string, isDone: () => boolean): Promise<void> {
    const isOver = await this.#hosts.until(isDone, WAIT_TIMEOUT_MS);
    if (isOver || this.#world.checker.violation !== null) return;
    const states = this.#hosts.nodes.map((host) => {
      const { hasJoined, pending, server } = this.#serviceOn(host) ?? {};
      const state = { role: server?.raft.state(), hasJoined, pending, members: server?.members };
      return `${host.id} at ${host.address}: ${JSON.stringify(state)}`;
    });
    this.#violated('liveness', [`timed out waiting for ${what}`, ...states].join('\n  '));
  }
}

/** Runs one seed. A violation is returned, not thrown. */
export function runCluster(seed: number, traceLines = 0): Promise<ClusterRunResult> {
  return new ClusterRun(seed, traceLines).run();
}
