import { type Random, randomInteger } from '../../../internal/random.ts';
import { ServerSuffrage } from '../../../raft/configuration.ts';
import { RaftState } from '../../../raft/state.ts';
import type { Invariant } from '../../../testing/sim/checker/invariant-checker.ts';
import { FaultInjector } from '../../../testing/sim/faults/fault-injector.ts';
import {
  corruptionFaults,
  type FaultKind,
  swarmFaults,
} from '../../../testing/sim/faults/fault-kinds.ts';
import { injectFault, type ProgramFault } from '../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { drawSwarm, type Profile } from '../../../testing/sim/world/profile.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import type { World } from '../../../testing/sim/world/world.ts';
import { drawReplicaProfile } from '../replica/profiles.ts';
import type { AddressBook } from './address-book.ts';
import { CallHistory } from './call-history.ts';
import { collide } from './collisions.ts';
import { GoneVoters } from './gone-voters.ts';
import { type Host, hasStoredGuard, Machines } from './machines.ts';
import { MoveFaults } from './move-faults.ts';
import { moveLease } from './move-lease.ts';
import { ClusterOperator } from './operator.ts';
import { type Origins, originsOf } from './origin.ts';
import { plainMajority } from './plain-majority.ts';
import { quorumRule } from './quorum-rule.ts';
import { Restores } from './restores.ts';
import { RunningServer, type ServerOptions } from './scripted-cluster.ts';
import { Service } from './service.ts';
import { type SitePlan, traitsOf } from './site-plan.ts';

/** A leader that loses its quorum in a restore stays this long. The default outlasts every wait. */
const RESTORE_GRACE_MS = 10_000;
/** With no snapshot and no stored commit index, a restart forgets that a move was committed. */
const FORGETFUL = { snapshotThreshold: 8192, segmentBytes: 0 };
/** How long a program may await something else between `newRaft` and `serveCluster`. */
const SERVE_DELAYS_MS = [0, 0, 0, 1, 5, 50, 400, 1500] as const;
/** How far into the faults servers may move without `serveCluster`. */
const MAX_PLAIN_MS = 10_000;
/** How often a server checks whether it should call `serveCluster`. */
const PLAIN_POLL_MS = 200;
/** These need a watched transport, or an operator who replaces disks. */
const UNSUPPORTED_FAULTS: readonly FaultKind[] = [
  'wrong-address',
  'non-member',
  ...corruptionFaults,
];

/** Extends a fault beyond an election. */
function prolonged(kind: FaultKind): ProgramFault {
  return { name: `long-${kind}`, inject: (how) => injectFault(kind, { ...how, durationMs: 2000 }) };
}

function storedIndexOf({ disk: { durable } }: Host): number {
  return Math.max(durable.lastIndex, durable.snapshotIndex);
}

/** Where a cluster runs. */
export interface Surroundings {
  /** Creates the cluster's world, whose `site` is its name. */
  newWorld(profile: Profile, rules: readonly Invariant[]): World & { readonly site: string };
  readonly addresses: AddressBook;
  /** The settings that are not left to chance. */
  readonly profile?: Partial<Profile>;
  /** Starts a server from its origin. Default: a {@link Service}, whose calls are checked. */
  readonly program?: (
    host: SimNode,
    process: SimProcess,
    origin: ServerOptions,
  ) => Promise<RunningServer>;
}

/** One cluster, whose services crash, move, leave, restore, lose their disks and are copied. */
export class Site {
  readonly name: string;
  readonly plan: SitePlan;
  readonly world: World;
  readonly hosts: SupervisedCluster<RunningServer>;
  readonly machines: Machines;
  readonly operator: ClusterOperator;
  /** While true, no server calls `serveCluster`. */
  isPlain: boolean;
  readonly #random: Random;
  readonly #history: CallHistory;
  readonly #moves: MoveFaults;
  readonly #restores: Restores;
  readonly #origins: Origins;
  readonly #services = new Map<SimNode, Service>();
  #injector: FaultInjector | null = null;

  constructor(plan: SitePlan, random: Random, surroundings: Surroundings) {
    const { newWorld, addresses, profile: fixed, program = this.#boot.bind(this) } = surroundings;
    const { nodes } = plan;
    this.plan = plan;
    this.isPlain = plan.plainUntil !== null;
    this.#random = random;
    const profile = drawReplicaProfile(random, {
      nodes,
      ...(plan.isForgetful && FORGETFUL),
      ...fixed,
    });
    const gone = new GoneVoters();
    const rule = quorumRule({
      gone,
      idOf: (host) => this.machines.idOf(host),
      isPlain: (host) => host === this.machines.go || this.machines.plain.has(host),
    });
    const world = newWorld(profile, [rule, moveLease(gone), plainMajority(true)]);
    this.world = world;
    this.name = world.site;
    this.#history = new CallHistory(this.violated);
    this.hosts = new SupervisedCluster(world, async (host, process) => {
      const origin = { ...this.#origins.get(host), id: this.machines.idOf(host) };
      const server = await program(host, process, origin);
      this.#origins.delete(host);
      return server;
    });
    this.machines = new Machines(this.hosts, addresses);
    for (const id of 'abcde'.slice(0, nodes)) this.machines.add(id);
    this.#origins = originsOf(this.machines, random, plan);
    if (plan.hasNonvoter) this.machines.nonvoters.add(this.machines.add('n').id);
    const count = (what: string): void => this.#history.count(what);
    for (const trait of traitsOf(plan)) count(trait);
    this.#moves = new MoveFaults(this.machines, count);
    this.operator = new ClusterOperator(this.machines, gone, count);
    this.#restores = new Restores(this.machines, this.#history);
  }

  /** How often each fault struck, and how the calls ended. */
  get counts(): [string, number][] {
    return [...(this.#injector?.injected ?? []), ...this.#history.counts];
  }

  /** Starts a copy of a voter. Returns false if no disk can be copied just now. */
  copy(): boolean {
    return this.#moves.copy();
  }

  /** @param neighbor another cluster, whose addresses this one's servers may take */
  startFaults(neighbor?: Site): void {
    const { plan, world } = this;
    const random = this.#random;
    world.checker.watch(this.#moves.aim(oneOf(random, [0, 0.5, 0.8, 1])));
    if (plan.firstFault === 'loss') this.#loseAnyVoter();
    if (plan.firstFault === 'mass-move' && plan.plainUntil !== 'healed') this.#moves.moveMany();
    if (plan.plainUntil === 'midway') {
      world.scheduler.schedule(randomInteger(random, 0, MAX_PLAIN_MS), () => {
        this.isPlain = false;
      });
    }
    const everyMs = oneOf(random, plan.isBusy ? [300, 600, 1200] : [1000, 2500, 4000]);
    const faults = this.#drawFaults(neighbor);
    this.#injector = new FaultInjector(
      this.hosts,
      world.randomFor('faults'),
      faults,
      everyMs,
      null,
    );
    this.#injector.start();
  }

  stopFaults(): void {
    this.#injector?.stop();
    this.#stopCopies();
  }

  #drawFaults(neighbor?: Site): (FaultKind | ProgramFault)[] {
    const random = this.#random;
    const moves = this.#moves;
    const shared = drawSwarm<FaultKind>(random, swarmFaults).kinds.filter(
      (kind) => !UNSUPPORTED_FAULTS.includes(kind),
    );
    const all: ProgramFault[] = [
      { name: 'shutdown', inject: ({ node, durationMs }) => this.#shutDown(node, durationMs) },
      ...(['kill', 'pause', 'isolate'] as const).map(prolonged),
    ];
    const own = all.filter(() => random.next() < 0.7);
    const changes: ProgramFault[] = [
      { name: 'move', inject: () => moves.moveOne() },
      { name: 'mass-move', inject: () => moves.moveMany() },
      { name: 'rotation', inject: () => moves.rotate() },
      { name: 'restore', inject: () => this.isWhole() && this.#restores.start() },
      ...(this.plan.hasCopies
        ? [{ name: 'later-copy', inject: () => moves.copy() }]
        : [
            { name: 'later-loss', inject: () => this.#loseAnyVoter() },
            { name: 'leave', inject: () => this.#askToLeave() },
          ]),
    ];
    const collisions = (neighbor ? ['taken-address', 'traded-addresses'] : []).map((name) => ({
      name,
      inject: () =>
        neighbor !== undefined &&
        collide(this.machines, neighbor.machines, random, name === 'traded-addresses'),
    }));
    const chosen = [
      ...changes.filter(({ name }) => name === 'move' || random.next() < (neighbor ? 0.3 : 0.6)),
      ...collisions,
      ...collisions,
    ];
    if (this.plan.plainUntil === 'healed') return [...shared, ...own];
    // Frequent other faults keep a move from getting as far as its entry.
    const share = this.plan.isBusy ? 1 : oneOf(random, [0, 0.15, 0.5]);
    const others = [...shared, ...own, ...own].filter(() => random.next() < share);
    return [...others, ...chosen, ...chosen];
  }

  readonly violated = (rule: string, message: string): void =>
    this.world.checker.violated(rule, message);

  async #boot(host: SimNode, process: SimProcess, origin: ServerOptions): Promise<RunningServer> {
    const history = this.#history;
    const machines = this.machines;
    const delayMs = this.plan.servesLate ? oneOf(host.random, SERVE_DELAYS_MS) : 0;
    const isLate = this.isPlain || delayMs > 0;
    if (isLate && !hasStoredGuard(host)) machines.plain.add(host);
    else machines.plain.delete(host);
    const server = await RunningServer.start(host, process, {
      ...origin,
      serves: host === machines.go ? 'go' : isLate ? 'nothing' : 'cluster',
      config: { restoreGracePeriod: RESTORE_GRACE_MS },
      isFragmented: host.random.next() < 0.15,
      respond(command, position) {
        history.applied(command, position);
        return position;
      },
    });
    if (host === machines.go) return server;
    const left = (): void => this.#retire(host);
    const context = { history, machines, isBusy: this.plan.isBusy, violated: this.violated, left };
    const service = new Service(server, machines.newName(`${this.name}/${host.id}#`), context);
    this.#services.set(host, service);
    if (isLate) void this.#serveLate(service, delayMs);
    return server;
  }

  async #serveLate(service: Service, delayMs: number): Promise<void> {
    const { server } = service;
    while (this.isPlain) await server.process.sleep(PLAIN_POLL_MS);
    await server.process.sleep(delayMs);
    if (server.raft.state() === RaftState.Shutdown) return;
    server.serveCluster();
    service.join();
  }

  #serviceOn(host: SimNode): Service | undefined {
    const service = this.#services.get(host);
    return service?.server === host.running && !host.hasStopped ? service : undefined;
  }

  /** True if the voters follow one leader, and all that can know the cluster ID agree on it. */
  hasAgreed(): boolean {
    const { voters, go, absent } = this.machines;
    const leader = this.hosts.newestLeader()?.raft;
    const follows = ({ raft }: Host): boolean =>
      raft?.leader() === leader?.leader() && (raft?.commitIndex() ?? 0) > 1;
    const ids = new Set(voters.map(({ raft }) => raft?.clusterID()));
    const mayLackID = go !== null || absent.size > 0;
    return leader !== undefined && voters.every(follows) && (mayLackID || ids.size === 1);
  }

  /** True if every server has joined, and lists the dead voters and exactly the running servers. */
  isWhole(): boolean {
    const { nodes } = this.hosts;
    const { dead, absent, nonvoters, leaving, served } = this.machines;
    if (this.hosts.faultsHaveEnded && absent.size > 0) return false;
    if (leaving.size > 0 || this.#restores.isPending) return false;
    const hasJoined = (host: Host): boolean => {
      const server = this.#serviceOn(host)?.server;
      if (server?.hasJoined !== true || !hasStoredGuard(host)) return false;
      return server.raft.access.moves.unfound().every((id) => absent.has(id));
    };
    if (!served.every(hasJoined)) return false;
    const wanted = nodes.map((host) => {
      const id = this.machines.idOf(host);
      return [id, host.address, nonvoters.has(id) ? ServerSuffrage.Nonvoter : ServerSuffrage.Voter];
    });
    return nodes.every(({ raft }) => {
      const { servers = [] } = raft?.getConfiguration().configuration() ?? {};
      const listed = servers.map(({ id, address, suffrage }) =>
        dead.has(id) || absent.has(id) ? [id] : [id, address, suffrage],
      );
      return String(listed.sort()) === String([...wanted, ...dead, ...absent].sort());
    });
  }

  /** A dead voter or a Go server keeps a migrated cluster from getting an ID. */
  hasOneID(): boolean {
    const { served, dead, go } = this.machines;
    const ids = new Set(served.map(({ raft }) => raft?.clusterID() ?? ''));
    const mayLackID = dead.size > 0 || go !== null;
    if (mayLackID) ids.delete('');
    return ids.size <= 1 && !ids.has('');
  }

  #askToLeave(): boolean {
    const machines = this.machines;
    const host = oneOf(this.#random, machines.served);
    if (host === undefined || !this.isWhole()) return false;
    const remaining = machines.voters.filter((voter) => voter !== host);
    if (!this.#canHeal(remaining, machines.dead.size)) return false;
    machines.leaving.add(host);
    const service = this.#serviceOn(host);
    service?.server.process.deliver(0, () => service.leaveIfAsked());
    return true;
  }

  /** Destroys a machine as soon as its server is said to have left, as a script would. */
  #retire(machine: SimNode): void {
    const { checker, scheduler } = this.world;
    scheduler.schedule(0, () => {
      const host = this.hosts.nodes.find((one) => one === machine);
      if (host === undefined) return;
      const { servers = [] } =
        checker.facts.committedConfiguration(checker.facts.committedUpTo) ?? {};
      if (servers.some(({ id }) => id === host.id)) {
        this.violated('leave-commits', `${host.id} has left, but is still a member`);
      }
      this.machines.retire(host);
      this.#history.count('left');
    });
  }

  #shutDown(host: SimNode, downMs: number): boolean {
    const server = this.#serviceOn(host)?.server;
    const exit = (): void => {
      if (server?.process.isAlive) this.hosts.crash(host, 'kill', downMs);
    };
    server?.process.deliver(0, async () => {
      await server.raft.shutdown().error();
      this.world.scheduler.schedule(0, exit);
    });
    return server !== undefined;
  }

  /**
   * True if these voters can return from any move. A Go voter with the longest log must be stopped
   * for that, so the others have to be a majority without it.
   */
  #canHeal(running: readonly Host[], dead: number): boolean {
    const served = running.filter((host) => host !== this.machines.go);
    return 2 * served.length > running.length + dead;
  }

  /** True if the other voters are a majority without one more. */
  #canLoseVoter(): boolean {
    const { voters, dead } = this.machines;
    return voters.length - 1 > dead.size + 1;
  }

  #anyVoter(): Host | undefined {
    const { voters, go } = this.machines;
    return oneOf(
      this.#random,
      voters.filter((host) => host !== go),
    );
  }

  #loseAnyVoter(): boolean {
    const host = this.#anyVoter();
    const { voters, dead } = this.machines;
    const others = voters.filter((voter) => voter !== host);
    if (host === undefined || !this.#canHeal(others, dead.size + 1) || !this.isWhole())
      return false;
    // Beside a Go server, an address cannot be reused. An empty server accepts any cluster's leader.
    const isReplaced =
      this.machines.go === null && !this.plan.hasNeighbor && this.#random.next() < 0.4;
    if (isReplaced) this.machines.replace(host);
    else this.machines.bury(host, oneOf(this.#random, ['kill', 'power-loss']));
    this.#history.count(isReplaced ? 'replaced-disk' : 'dead-voter');
    return true;
  }

  /** Keeps any one machine of each server, and restarts it, since its join may have been refused. */
  #stopCopies(): void {
    for (const id of this.machines.copied) {
      const all = this.machines.hostsOf(id);
      const newest = Math.max(...all.map(storedIndexOf));
      // Without a cluster ID, nobody recognizes a copy that has missed its server's last move.
      const known = all.filter((host) => host.knowsCluster || storedIndexOf(host) === newest);
      const kept = oneOf(this.#random, known);
      for (const host of all) {
        if (host === kept) this.hosts.crash(host, 'kill', 0);
        else this.hosts.lose(host, 'kill');
      }
    }
  }

  /** A cluster that has healed is an ordinary one, of which any majority can start alone. */
  restartMajority(): void {
    this.world.write?.('--', 'only a majority restarts');
    while (this.#canLoseVoter()) {
      const host = this.#anyVoter();
      if (host === undefined) break;
      this.machines.bury(host, 'kill');
    }
    for (const host of this.hosts.nodes) this.hosts.crash(host, 'kill', 0);
  }

  /** Lets every server write and read. The result tells whether all have, and every call has ended. */
  checkService(): () => boolean {
    const current = () => this.hosts.nodes.flatMap((host) => this.#serviceOn(host) ?? []);
    const served = new Set<Service>();
    const asked = new Set<Service>();
    return () => {
      for (const service of current()) {
        if (asked.has(service) || !service.server.isServing) continue;
        asked.add(service);
        service.isCalling = false;
        service.server.process.deliver(0, async () => {
          // A connection that a fault has broken may leave one more write in doubt.
          if ((await service.write(0)) && (await service.read(0))) served.add(service);
          else asked.delete(service);
        });
      }
      return this.isWhole() && current().every((one) => served.has(one) && one.pending === 0);
    };
  }

  /** Describes each server in one line. */
  describe(): string[] {
    return this.hosts.nodes.map((host) => {
      const { pending } = this.#serviceOn(host) ?? {};
      const { hasJoined, raft } = host.running ?? {};
      const { role, clusterID, members = [] } = raft?.status() ?? {};
      const listed = members.map(({ id, address }) => `${id} at ${address}`);
      const state = { role, clusterID, hasJoined, pending, listed };
      return `${host.id} at ${host.address}: ${JSON.stringify(state)}`;
    });
  }
}
