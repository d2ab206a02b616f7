import { randomInteger, seededRandom } from '../../../internal/random.ts';
import { type ServerAddress, type ServerID, votersOf } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import { RaftState } from '../../../raft/state.ts';
import { GossipDiscovery, tagsOf } from '../../../replica/membership/discovery.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { openMember } from '../gossip/sim-member.ts';
import { SimSockets } from '../gossip/sim-sockets.ts';
import { Register } from './register.ts';
import { type SimulatedReplica, SimulatedReplicas } from './simulated-replicas.ts';
import { drawReplicaLimits } from './small-limits.ts';
import { ANY_TROUBLE, makeTrouble } from './trouble.ts';
import { Writers } from './writers.ts';

/** What came of {@link replaceMachines}. */
export interface ReplacementResult {
  /** What was wrong; empty if nothing was. */
  readonly problems: readonly string[];
  /** Commands that were applied, as their callers know. */
  readonly applied: number;
}

const FOUNDERS = ['a', 'b', 'c'];
/** Each takes the place of a machine that is lost. */
const FRESH = ['d', 'e'];
/** What also happens. No disk is lost before the last one was replaced. */
const KINDS = ANY_TROUBLE.filter((kind) => kind !== 'wipe');
const MAX_TROUBLES = 4;
/** So that minutes of virtual time have fewer heartbeats. */
const SLOW = {
  heartbeatTimeout: 500,
  electionTimeout: 500,
  leaderLeaseTimeout: 400,
  commitTimeout: 1000,
};
const STEP_MS = 400;
/** Longer than a replica must be silent before it is removed, in milliseconds. */
const MAX_UNHEARD_MS = 120_000;
/** The longest time before a lost machine is replaced, in milliseconds. */
const MAX_ABSENCE_MS = 90_000;
/** A dead replica is removed within this time after another one votes in its place. */
const REPLACED_MS = 180_000;

/**
 * Three replicas that find each other by one DNS name. Machines are lost for good, and each time a
 * new one with another id and address is started, while clients write.
 */
class Replacements {
  readonly #replicas: SimulatedReplicas<Register>;
  readonly #sockets: SimSockets;
  readonly #writers: Writers;
  /** Replicas that had the data, and so must not be removed while their machines exist. */
  readonly #members = new Set<ServerID>();

  constructor(seed: number) {
    this.#replicas = new SimulatedReplicas({
      seed,
      ids: [],
      machine: () => new Register(),
      config: SLOW,
      limits: drawReplicaLimits(seed),
    });
    this.#sockets = new SimSockets(this.#replicas.network, seededRandom(seed));
    this.#writers = new Writers(this.#replicas.random);
  }

  get applied(): number {
    return this.#writers.applied;
  }

  async run(): Promise<readonly string[]> {
    const { random } = this.#replicas;
    for (const id of FOUNDERS) {
      this.#start(id, FOUNDERS.length);
      await this.#write(randomInteger(random, 0, 5000));
    }
    await this.#replicas.allReady();
    for (const id of FRESH) {
      await this.#disturb();
      const lost = oneOf(random, this.#replicas.replicas);
      if (lost === undefined) break;
      this.#replicas.lose(lost);
      this.#members.delete(lost.id);
      await this.#write(randomInteger(random, 0, MAX_ABSENCE_MS));
      // Its machine may get the address of the lost one.
      this.#start(id, 0, random.next() < 0.3 ? lost.address : undefined);
      await this.#disturb();
      await this.#untilReplaced(lost.id);
    }
    const { replicas } = this.#replicas;
    for (const replica of replicas) {
      await this.#replicas.applyLast(replica, `${replica.id}/last`);
    }
    const sizes = (): unknown[] => replicas.map(({ machine }) => machine?.commands.length);
    await this.#replicas.until('the same everywhere', () => new Set(sizes()).size === 1);
    return this.#writers.judge(replicas.flatMap(({ running }) => running ?? []));
  }

  #start(id: ServerID, expect: number, address?: ServerAddress): void {
    const replica = this.#replicas.add(id, null, address);
    replica.discover = () => this.#discover(replica, expect);
    this.#replicas.start([replica]);
  }

  /** All replicas know one name, which leads to those that run. */
  #discover({ id, address, process }: SimulatedReplica<Register>, expect: number): GossipDiscovery {
    if (process === null) throw new Error(`expected ${id} to run`);
    const random = seededRandom(randomInteger(this.#replicas.random, 0, 2 ** 31));
    const tags = tagsOf(address);
    const options = { name: id, address, process, random, tags, seeds: ['replicas'] };
    return new GossipDiscovery(openMember(this.#sockets, options).gossip, tags, expect);
  }

  /** Short troubles; gossip may be disturbed for longer, or reach one of the members no more. */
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
    const count = randomInteger(random, 0, MAX_TROUBLES);
    await makeTrouble(this.#replicas, { kinds: KINDS, count, act: (r) => this.#act(r) });
  }

  async #untilReplaced(lost: ServerID): Promise<void> {
    const running = (): string => {
      const ids = this.#replicas.replicas.map(({ id }) => id);
      return ids.sort().join(' ');
    };
    for (let ms = 0; this.#voters() !== running(); ms += STEP_MS) {
      if (ms > REPLACED_MS) {
        throw new Error(`${lost} was lost, ${running()} run, but ${this.#voters()} vote`);
      }
      await this.#write(STEP_MS);
    }
    await this.#replicas.allReady();
  }

  /** The voters, as the leader knows them. */
  #voters(): string {
    const leader = this.#replicas.replicas.find(
      ({ node }) => node?.raft?.state() === RaftState.Leader,
    );
    const configuration = leader?.node?.raft?.getConfiguration().configuration();
    return configuration === undefined
      ? ''
      : votersOf(configuration)
          .map(({ id }) => id)
          .sort()
          .join(' ');
  }

  async #write(forMs: number): Promise<void> {
    for (let ms = 0; ms < forMs; ms += STEP_MS) {
      const replica = oneOf(this.#replicas.random, this.#replicas.replicas);
      if (replica !== undefined) this.#act(replica);
      await this.#replicas.run(STEP_MS);
      this.#checkMembers();
    }
  }

  /** No replica is removed while its machine exists: everything else is over too soon for that. */
  #checkMembers(): void {
    const voters = this.#voters().split(' ');
    for (const { id, isReady } of this.#replicas.replicas) {
      if (isReady && voters.includes(id)) this.#members.add(id);
    }
    const removed = [...this.#members].find((id) => !voters.includes(id));
    if (removed !== undefined && voters.length > 1)
      throw new Error(`${removed} was removed, but runs`);
  }

  #act({ process, running }: SimulatedReplica<Register>): void {
    process?.deliver(0, () => {
      if (running !== null) this.#writers.act(running);
    });
  }
}

/** Loses and replaces machines while clients write. The same seed gives the same run. */
export async function replaceMachines(seed: number): Promise<ReplacementResult> {
  const replacements = new Replacements(seed);
  try {
    const problems = await replacements.run();
    return { problems, applied: replacements.applied };
  } catch (error) {
    return { problems: [asError(error).message], applied: replacements.applied };
  }
}
