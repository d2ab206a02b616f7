import { randomInteger } from '../../../internal/random.ts';
import { type ServerAddress, type ServerID, votersOf } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import { GossipDiscovery, tagsOf } from '../../../replica/membership/discovery.ts';
import { FaultInjector } from '../../../testing/sim/faults/fault-injector.ts';
import { type Strike, strike } from '../../../testing/sim/faults/strike.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { newWorld, randomsOf, type TracedWorld } from '../../../testing/sim/world/world.ts';
import { openMember } from '../gossip/sim-member.ts';
import { SimSockets } from '../gossip/sim-sockets.ts';
import { drawFaults, faultsOfReplicas } from './faults.ts';
import { drawReplicaProfile } from './profiles.ts';
import { Register } from './register.ts';
import { replicaRules } from './rules.ts';
import { type RunOptions, type RunResult, resultOf } from './run-result.ts';
import { type SimulatedReplica, SimulatedReplicas } from './simulated-replicas.ts';
import { drawReplicaLimits } from './small-limits.ts';

const FOUNDERS = ['a', 'b', 'c'];
/** Each takes the place of a machine that is lost. */
const FRESH = ['d', 'e'];
/** A run takes minutes of virtual time, so it has few heartbeats and commands a second. */
const HEARTBEAT_TIMEOUT_MS = 1000;
const STEP_MS = 2000;
/**
 * Faults strike for so long before a machine is lost, and after the next one has started. If they
 * went on, a leader would seldom last for the minute after which it removes a dead replica.
 */
const FAULTS_MS = 6000;
const FAULT_EVERY_MS = 2000;
/** Longer than a replica must be silent before it is removed, in milliseconds. */
const MAX_UNHEARD_MS = 120_000;
/** The longest time before a lost machine is replaced, in milliseconds. */
const MAX_ABSENCE_MS = 90_000;
/** A dead replica that has a replacement is removed within this time, if the leader stays. */
const REPLACED_MS = 180_000;
/** Each new leader counts the silence from zero, and one late message may cost the leadership. */
const MAX_TERMS = 20;
const LAST_READ_MS = 20_000;

/**
 * Three replicas that find each other by one DNS name. Machines are lost for good, and each time a
 * new one with another id and address is started, while clients write and faults strike.
 */
class Replacements {
  readonly #world: TracedWorld;
  readonly #replicas: SimulatedReplicas<Register>;
  readonly #sockets: SimSockets;
  readonly #injector: FaultInjector;
  /** Replicas that had the data, and so must not be removed while their machines exist. */
  readonly #members = new Set<ServerID>();
  readonly #acknowledged: string[] = [];
  #isCalm = true;

  constructor({ seed, strikes, traceLines = 0 }: RunOptions) {
    const random = randomsOf(seed)('setup');
    // With changes of the members no disk rots, and none is wiped: lost machines are enough.
    const fixed = { nodes: 3, heartbeatTimeoutMs: HEARTBEAT_TIMEOUT_MS, memberChanges: true };
    const profile = drawReplicaProfile(random, fixed);
    const world = newWorld({ seed, profile, rules: replicaRules(), traceLines });
    const machine = (): Register => new Register();
    const limits = drawReplicaLimits(seed);
    this.#world = world;
    this.#replicas = new SimulatedReplicas({ seed, ids: [], machine, limits, world });
    this.#sockets = new SimSockets(world.network, world.randomFor('sockets'));
    const { cluster } = this.#replicas;
    const own = faultsOfReplicas(cluster, (running) => running.close());
    const kinds = drawFaults(
      random,
      own.filter(({ name }) => name !== 'wipe'),
    );
    const atTimes = kinds.map((kind) => ({
      name: typeof kind === 'string' ? kind : kind.name,
      strike: (how: Strike) => !this.#isCalm && strike(kind, how),
    }));
    const faults = world.randomFor('faults');
    this.#injector = new FaultInjector(cluster, faults, atTimes, FAULT_EVERY_MS, strikes ?? null);
  }

  async run(): Promise<RunResult> {
    try {
      await this.#found();
      for (const id of FRESH) await this.#replaceOneBy(id);
      await this.#judge();
    } catch (error) {
      this.#world.checker.violated('lost-machines-are-replaced', asError(error).message);
    }
    return resultOf(this.#world, this.#injector, { applied: this.#acknowledged.length });
  }

  async #found(): Promise<void> {
    for (const id of FOUNDERS) {
      this.#start(id, FOUNDERS.length);
      await this.#write(randomInteger(this.#replicas.random, 0, 5000));
    }
    this.#injector.start();
    await this.#replicas.allReady();
  }

  async #replaceOneBy(id: ServerID): Promise<void> {
    const { random, replicas } = this.#replicas;
    await this.#disturb();
    const lost = oneOf(random, replicas);
    if (lost === undefined) return;
    this.#world.write?.(lost.id, 'is lost for good');
    this.#replicas.lose(lost);
    this.#members.delete(lost.id);
    await this.#write(randomInteger(random, 0, MAX_ABSENCE_MS));
    // Its machine may get the address of the lost one.
    this.#start(id, 0, random.next() < 0.3 ? lost.address : undefined);
    await this.#disturb();
    await this.#untilRemoved(lost.id);
    await this.#replicas.allReady();
  }

  async #untilRemoved(lost: ServerID): Promise<void> {
    const { replicas } = this.#replicas;
    const running = replicas.map(({ id }) => id).sort();
    const termsMs = new Map<number, number>();
    while (this.#voters().join() !== running.join()) {
      const term = Math.max(...replicas.map(({ replica }) => replica?.raft?.currentTerm() ?? 0));
      const ms = (termsMs.get(term) ?? 0) + STEP_MS;
      termsMs.set(term, ms);
      if (ms > REPLACED_MS || termsMs.size > MAX_TERMS) {
        throw new Error(`${lost} was lost, ${running} run, but ${this.#voters()} vote`);
      }
      await this.#write(STEP_MS);
    }
  }

  /** Every replica has each acknowledged command, and no command twice. */
  async #judge(): Promise<void> {
    this.#injector.stop();
    await this.#replicas.allReady();
    for (const replica of this.#replicas.replicas) {
      const known = [...this.#acknowledged];
      await this.#replicas.call(replica, (node) => node.sync(LAST_READ_MS));
      const commands = replica.machine?.commands ?? [];
      const found = new Set(commands);
      const missing = known.find((command) => !found.has(command));
      if (missing !== undefined) throw new Error(`${replica.id} lacks ${missing}`);
      if (found.size < commands.length) throw new Error(`${replica.id} has a command twice`);
    }
  }

  #start(id: ServerID, expect: number, address?: ServerAddress): void {
    const replica = this.#replicas.add(id, null, address);
    replica.discover = () => this.#discover(replica, expect);
    this.#replicas.start([replica]);
  }

  /** All replicas know one name, which leads to those that run. */
  #discover({ id, address, host }: SimulatedReplica<Register>, expect: number): GossipDiscovery {
    const { process } = host;
    if (process === null) throw new Error(`expected ${id} to run`);
    const tags = tagsOf(address, expect);
    const random = host.newRandom();
    const options = { name: id, address, process, random, tags, seeds: ['replicas'] };
    return new GossipDiscovery(openMember(this.#sockets, options).gossip, tags, expect);
  }

  /** Short faults; gossip loses packets for longer, and may reach one of the members no more. */
  async #disturb(): Promise<void> {
    const { random, scheduler } = this.#replicas;
    const sockets = this.#sockets;
    const members = this.#replicas.replicas.filter(({ id }) => this.#members.has(id));
    const member = oneOf(random, members);
    sockets.loss = random.next() * 0.3;
    sockets.blocked.clear();
    if (member !== undefined && random.next() < 0.3) sockets.blocked.add(member.address);
    scheduler.schedule(randomInteger(random, 0, MAX_UNHEARD_MS), () => {
      sockets.loss = 0;
      sockets.blocked.clear();
    });
    this.#isCalm = false;
    await this.#write(FAULTS_MS);
    this.#isCalm = true;
  }

  /** The voters of the newest committed configuration, sorted. */
  #voters(): ServerID[] {
    const { facts } = this.#world.checker;
    const configuration = facts.committedConfiguration(facts.committedUpTo);
    return (configuration === undefined ? [] : votersOf(configuration)).map(({ id }) => id).sort();
  }

  async #write(forMs: number): Promise<void> {
    const { random, replicas, scheduler } = this.#replicas;
    for (let ms = 0; ms < forMs; ms += STEP_MS) {
      const { process, replica } = oneOf(random, replicas) ?? {};
      const command = `command of ${scheduler.nowMs} ms`;
      const note = (): unknown => this.#acknowledged.push(command);
      process?.deliver(0, () => void replica?.apply(command).then(note, () => {}));
      await this.#replicas.run(STEP_MS);
      this.#checkMembers();
    }
  }

  /** No replica is removed while its machine exists: every fault is over too soon for that. */
  #checkMembers(): void {
    const voters = this.#voters();
    for (const { id, isReady } of this.#replicas.replicas) {
      if (isReady && voters.includes(id)) this.#members.add(id);
    }
    const removed = [...this.#members].find((id) => !voters.includes(id));
    if (removed !== undefined) throw new Error(`${removed} was removed, but runs`);
  }
}

/** Loses and replaces machines while clients write. The same options give the same run. */
export function replaceMachines(options: RunOptions): Promise<RunResult> {
  return new Replacements(options).run();
}
