import { type Random, randomInteger } from '../../../../internal/random.ts';
import { asError } from '../../../../raft/errors.ts';
import { REPLICA_LIMITS } from '../../../../replica/replica-limits.ts';
import {
  type Invariant,
  InvariantChecker,
} from '../../../../testing/sim/checker/invariant-checker.ts';
import { FaultInjector } from '../../../../testing/sim/faults/fault-injector.ts';
import { type Strike, strike } from '../../../../testing/sim/faults/strike.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import { newWorld, randomsOf, type TracedWorld } from '../../../../testing/sim/world/world.ts';
import { drawFaults, faultsOfReplicas, serves } from '../faults.ts';
import { drawReplicaProfile } from '../profiles.ts';
import { replicaRules } from '../rules.ts';
import { describeReplica, type RunOptions, type RunResult, resultOf } from '../run-result.ts';
import { drawReplicaLimits } from '../small-limits.ts';
import { DISASTERS } from './disasters.ts';
import { Judge } from './judge.ts';
import { NetworkWithNames } from './names.ts';
import { Operator } from './operator.ts';
import { Service } from './service.ts';
import { IDS, startAll, WALKS } from './walks.ts';

const WALKS_A_RUN = 3;
/** That of `startReplica`, so that waits are those of a real cluster. */
const HEARTBEAT_TIMEOUT_MS = 1000;
/** Faults strike for so long in a walk. If they went on, a leader would seldom last. */
const FAULTS_MS = 4000;
const FAULT_EVERY_MS = 2000;
/** The longest trouble of gossip alone: longer than a replica is silent before it is removed. */
const MAX_UNHEARD_MS = 20_000;
const READ_MS = 5000;

/** An operator takes some walks with a service, while a client writes and faults strike. */
class PlatformRun {
  readonly #world: TracedWorld & { readonly network: NetworkWithNames };
  readonly #random: Random;
  readonly #service: Service;
  readonly #neighbour: Service | null;
  readonly #judge: Judge;
  readonly #operator: Operator;
  readonly #injector: FaultInjector;
  readonly #hasFaults: boolean;
  #faultsFromMs = Number.POSITIVE_INFINITY;
  #walks = 0;

  constructor({ seed, strikes, traceLines = 0 }: RunOptions) {
    const random = randomsOf(seed)('setup');
    // With `memberChanges` no fault damages a disk: a walk does, when the cluster can bear it.
    const fixed = { nodes: 3, heartbeatTimeoutMs: HEARTBEAT_TIMEOUT_MS, memberChanges: true };
    const profile = drawReplicaProfile(random, fixed);
    const plain = newWorld({ seed, profile, rules: this.#rulesOfRaft(), traceLines });
    const network = new NetworkWithNames(plain.scheduler, plain.randomFor('names'), plain.checker);
    this.#world = { ...plain, network };
    this.#random = random;
    this.#hasFaults = random.next() < 0.6;
    this.#service = new Service('orders', this.#world, drawReplicaLimits(seed));
    this.#neighbour = random.next() < 0.3 ? this.#newNeighbour() : null;
    this.#judge = new Judge(this.#service);
    this.#operator = new Operator({
      service: this.#service,
      judge: this.#judge,
      network,
      neighbour: this.#neighbour,
      discovers: random.next() < 0.5,
      staleShare: oneOf(random, [0, 0.3, 0.8]),
      until: (isDone, ms) => this.#until(isDone, ms),
    });
    this.#injector = this.#newInjector(strikes ?? null);
  }

  async run(): Promise<RunResult> {
    const { checker } = this.#world;
    try {
      await this.#takeWalks();
    } catch (error) {
      checker.violated('every-walk-ends', `${this.#judge.walk}: ${asError(error).message}`);
    }
    const { writes, longestWaitsMs } = this.#judge;
    const result = resultOf(this.#world, this.#injector, { walks: this.#walks, writes });
    return { ...result, longestWaitsMs };
  }

  async #takeWalks(): Promise<void> {
    const operator = this.#operator;
    const { discovers } = operator.site;
    await this.#startNeighbour();
    this.#injector.start();
    const size = oneOf(this.#random, discovers ? [3, 3, 3, 5] : [1, 1, 3, 3, 3, 5]);
    await this.#take('first start', () => startAll(operator, size));
    for (let count = 0; count < WALKS_A_RUN; count += 1) {
      const possible = [...WALKS, ...DISASTERS].filter(({ fits }) =>
        fits(operator.hosts.length, discovers),
      );
      const walk = oneOf(this.#random, possible);
      if (walk !== undefined) await this.#take(walk.name, () => walk.take(operator));
    }
    this.#injector.stop();
    await this.#checkAll();
  }

  async #take(name: string, walk: () => Promise<void>): Promise<void> {
    const [judge, operator] = [this.#judge, this.#operator];
    this.#world.write?.('--', `the operator begins: ${name}`);
    judge.walk = this.#hasFaults ? `${name}, with faults` : name;
    if (this.#hasFaults) this.#disturb();
    await walk();
    await operator.untilReady();
    await operator.expect('a write', () => !judge.isWaiting);
    this.#walks += 1;
  }

  /** Every replica has each acknowledged command. */
  async #checkAll(): Promise<void> {
    const expected = this.#judge.acknowledged;
    for (const host of this.#service.hosts) {
      await this.#operator.insist([host], (replica) => replica.sync(READ_MS).then(() => true));
      this.#judge.checkData(host, expected);
    }
  }

  /** Short faults; gossip loses packets for longer, and may reach one of the members no more. */
  #disturb(): void {
    const { scheduler } = this.#world;
    const { sockets, hosts } = this.#service;
    const random = this.#random;
    const member = oneOf(random, hosts);
    this.#faultsFromMs = scheduler.nowMs + randomInteger(random, 0, FAULTS_MS / 2);
    sockets.loss = random.next() * 0.3;
    if (member !== undefined && random.next() < 0.3) sockets.blocked.add(member.address);
    scheduler.schedule(randomInteger(random, 0, MAX_UNHEARD_MS), () => {
      sockets.loss = 0;
      sockets.blocked.clear();
    });
  }

  #newInjector(strikes: readonly number[] | null): FaultInjector {
    const { cluster } = this.#service;
    const { scheduler, randomFor } = this.#world;
    const own = faultsOfReplicas(cluster, (running) => running.close());
    const short = own.filter(({ name }) => name !== 'wipe');
    const isTime = (): boolean =>
      scheduler.nowMs >= this.#faultsFromMs && scheduler.nowMs < this.#faultsFromMs + FAULTS_MS;
    const kinds = drawFaults(this.#random, short).map((kind) => ({
      name: typeof kind === 'string' ? kind : kind.name,
      strike: (how: Strike) => isTime() && strike(kind, how),
    }));
    const used = this.#hasFaults ? kinds : [];
    return new FaultInjector(cluster, randomFor('faults'), used, FAULT_EVERY_MS, strikes);
  }

  /** They judge the history of one cluster, so they end with a restore or a recovery. */
  #rulesOfRaft(): Invariant[] {
    return replicaRules((id) => this.#operator.dismissed.has(id)).map((rule) => ({
      ...rule,
      watch: (facts, violated) =>
        rule.watch(facts, (message) => {
          if (this.#operator.hasFirstCluster) violated(message);
        }),
    }));
  }

  #newNeighbour(): Service {
    const { scheduler, network, randomFor } = this.#world;
    const checker = new InvariantChecker([], {}, () => scheduler.nowMs);
    network.watchers.set('far', checker);
    const own = { site: 'far', checker, write: null };
    const world = { ...this.#world, ...own, randomFor: (what: string) => randomFor(`far ${what}`) };
    return new Service('billing', world, REPLICA_LIMITS);
  }

  /** The other service has the same ids and its own data, and looks for a member that it lost. */
  async #startNeighbour(): Promise<void> {
    const neighbour = this.#neighbour;
    if (neighbour === null) return;
    const { cluster, name } = neighbour;
    const peers = IDS.slice(0, 3);
    for (const id of peers) neighbour.start(cluster.add(id), { peers });
    await this.#operator.expect(`${name} to be ready`, () => neighbour.hosts.every(serves));
    const leader = cluster.newestLeader();
    const { process, replica } = leader?.running ?? {};
    process?.deliver(0, () => void replica?.apply(`${name} has data`).catch(() => {}));
    const followers = neighbour.hosts.filter((host) => host !== leader);
    cluster.lose(this.#operator.anyOf(followers));
    this.#judge.beginWait();
  }

  async #until(isDone: () => boolean, ms: number): Promise<boolean> {
    const { cluster } = this.#service;
    const stepped = (process: SimProcess): void => this.#neighbour?.cluster.stepped(process);
    const hasHappened = await cluster.until(isDone, ms, stepped);
    if (this.#world.checker.violation === null) return hasHappened;
    for (const host of cluster.nodes) this.#world.write?.('--', describeReplica(host));
    throw new Error('a rule is broken');
  }
}

/** Runs a service on a platform. The same options give the same run. */
export function runPlatform(options: RunOptions): Promise<RunResult> {
  return new PlatformRun(options).run();
}
