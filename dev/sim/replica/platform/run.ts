import { type Random, randomInteger } from '../../../../internal/random.ts';
import { asError } from '../../../../raft/errors.ts';
import type { Invariant } from '../../../../testing/sim/checker/invariant-checker.ts';
import { FaultInjector } from '../../../../testing/sim/faults/fault-injector.ts';
import { type FaultContext, injectFault } from '../../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import { newWorld, randomStreams, type TracedWorld } from '../../../../testing/sim/world/world.ts';
import { drawFaults, replicaFaults } from '../faults.ts';
import { replicaInvariants } from '../invariants.ts';
import { drawReplicaProfile } from '../profiles.ts';
import { buildRunResult, describeReplica, type RunOptions, type RunResult } from '../run-result.ts';
import { drawReplicaLimits } from '../small-limits.ts';
import { followAdvice } from './advice.ts';
import { DISASTERS } from './disasters.ts';
import { NetworkWithDNS } from './dns.ts';
import { Fleet } from './fleet.ts';
import { Neighbor } from './neighbor.ts';
import { ReplicaOperator } from './operator.ts';
import { BOOTSTRAP_EXPECT, IDS, PROCEDURES, startAll } from './procedures.ts';
import { runRandomSteps } from './random-steps.ts';
import { Service } from './service.ts';
import { ServiceMonitor } from './service-monitor.ts';

const PROCEDURES_PER_RUN = 3;
/** Fraction of runs in which the operator follows procedures instead of taking random steps. */
const PROCEDURE_RUN_FRACTION = 0.2;
/** The `startReplica` default, so that outages during a procedure have realistic lengths. */
const HEARTBEAT_TIMEOUT_MS = 1000;
/**
 * Length of the fault phase in each procedure. Continuous faults would rarely leave a stable
 * leader.
 */
const FAULT_PHASE_MS = 4000;
const FAULT_INTERVAL_MS = 2000;
/** The longest gossip-only outage. It exceeds the timeout for removing a silent replica. */
const MAX_GOSSIP_OUTAGE_MS = 20_000;
const READ_TIMEOUT_MS = 5000;

/** A fixed scenario. It runs without random faults or a neighboring service. */
export interface Script {
  /** The initial number of replicas. */
  readonly size: number;
  readonly usesGossip: boolean;
  /** Called once the replicas are ready and have accepted a write. */
  readonly run: (fleet: Fleet) => Promise<void>;
}

/** An operator runs procedures on a service while a client writes and faults are injected. */
class PlatformRun {
  readonly #world: TracedWorld & { readonly network: NetworkWithDNS };
  readonly #random: Random;
  readonly #service: Service;
  readonly #neighbor: Neighbor | null;
  readonly #monitor: ServiceMonitor;
  readonly #operator: ReplicaOperator;
  readonly #injector: FaultInjector;
  readonly #script: Script | undefined;
  readonly #followsProcedures: boolean;
  readonly #hasFaults: boolean;
  #faultsFromMs = Number.POSITIVE_INFINITY;
  readonly #counts: Record<string, number> = {};

  constructor({ seed, faultNumbers, traceLines = 0 }: RunOptions, script?: Script) {
    this.#script = script;
    const isRandom = script === undefined;
    const random = randomStreams(seed)('setup');
    this.#followsProcedures = isRandom && random.next() < PROCEDURE_RUN_FRACTION;
    const heartbeatTimeoutMs = this.#followsProcedures
      ? HEARTBEAT_TIMEOUT_MS
      : HEARTBEAT_TIMEOUT_MS / 2;
    // `memberChanges` disables random disk corruption; a procedure corrupts a disk when that is
    // safe.
    const fixed = { nodes: 3, heartbeatTimeoutMs, memberChanges: true };
    const profile = drawReplicaProfile(random, fixed);
    const rules = this.#followsProcedures ? this.#raftInvariants() : [];
    const plain = newWorld({ seed, profile, rules, traceLines });
    const network = new NetworkWithDNS(plain.scheduler, plain.randomFor('names'), plain.checker);
    this.#world = { ...plain, network };
    this.#random = random;
    this.#hasFaults = isRandom && random.next() < 0.6;
    this.#service = new Service('orders', this.#world, drawReplicaLimits(seed));
    this.#neighbor =
      isRandom && random.next() < 0.3 ? new Neighbor(this.#service, network, IDS) : null;
    this.#monitor = new ServiceMonitor(this.#service, (rule, text) =>
      plain.checker.violated(rule, text),
    );
    this.#operator = new ReplicaOperator({
      service: this.#service,
      monitor: this.#monitor,
      network,
      neighbor: this.#neighbor,
      usesGossip: script?.usesGossip ?? random.next() < 0.35,
      staleDNSProbability: oneOf(random, [0, 0.3, 0.8]),
      count: (what) => this.#count(what),
      until: (isDone, ms) => this.#until(isDone, ms),
    });
    this.#injector = this.#newInjector(faultNumbers ?? null);
  }

  async run(): Promise<RunResult> {
    const { checker } = this.#world;
    try {
      if (this.#script !== undefined) await this.#runScript(this.#script);
      else if (this.#followsProcedures) await this.#runProcedures();
      else await this.#runRandomSteps();
    } catch (error) {
      checker.violated(
        'procedures-complete',
        `${this.#monitor.procedure ?? 'steps'}: ${asError(error).message}`,
      );
    }
    const { writes, longestWaitsMs } = this.#monitor;
    const result = buildRunResult(this.#world, this.#injector, { writes, ...this.#counts });
    return { ...result, longestWaitsMs };
  }

  async #startAll(): Promise<void> {
    const operator = this.#operator;
    if (this.#followsProcedures || operator.chance(0.3)) this.#neighbor?.start();
    this.#injector.start();
    const sizes = operator.site.usesGossip ? ([3, 3, 5] as const) : ([1, 2, 2, 3, 3, 5] as const);
    const size = oneOf(this.#random, sizes);
    // The procedures scale the cluster by adding and removing replicas that only join.
    const expectsAll = operator.site.usesGossip && !this.#followsProcedures && operator.chance(0.7);
    if (operator.site.usesGossip && operator.chance(this.#followsProcedures ? 0.6 : 0.25))
      this.#service.minVoters = expectsAll ? size : BOOTSTRAP_EXPECT;
    await startAll(operator, size, expectsAll ? { expect: size } : undefined);
  }

  async #runScript({ size, run }: Script): Promise<void> {
    const operator = this.#operator;
    await startAll(operator, size);
    await operator.untilReady();
    await operator.waitFor('a write', () => this.#monitor.writes > 0);
    await run(new Fleet(operator));
    await this.#checkAll();
  }

  async #runRandomSteps(): Promise<void> {
    if (this.#hasFaults) this.#enableFaults();
    await this.#startAll();
    const fleet = await runRandomSteps(this.#operator);
    this.#injector.stop();
    await followAdvice(fleet);
    await this.#checkAll();
  }

  async #runProcedures(): Promise<void> {
    const operator = this.#operator;
    const { usesGossip } = operator.site;
    await this.#runProcedure('first start', () => this.#startAll());
    for (let count = 0; count < PROCEDURES_PER_RUN; count += 1) {
      const possible = [...PROCEDURES, ...DISASTERS].filter(({ appliesTo: fits }) =>
        fits(operator.hosts.length, usesGossip),
      );
      const procedure = oneOf(this.#random, possible);
      if (procedure !== undefined)
        await this.#runProcedure(procedure.name, () => procedure.run(operator));
    }
    this.#injector.stop();
    await this.#checkAll();
  }

  async #runProcedure(name: string, procedure: () => Promise<void>): Promise<void> {
    const monitor = this.#monitor;
    const operator = this.#operator;
    this.#world.write?.('--', `the operator begins: ${name}`);
    monitor.procedure = this.#hasFaults ? `${name}, with faults` : name;
    if (this.#hasFaults) this.#enableFaults();
    await procedure();
    await operator.untilReady();
    await operator.waitFor('a write', () => !monitor.isWaiting);
    this.#count('procedures');
  }

  /** Checks that every replica has every acknowledged command. */
  async #checkAll(): Promise<void> {
    for (const host of this.#service.hosts) {
      const expected = this.#monitor.acknowledged(host);
      await this.#operator.retryCall([host], (replica) =>
        replica.sync(READ_TIMEOUT_MS).then(() => true),
      );
      this.#monitor.checkData(host, expected);
    }
  }

  /** Enables faults briefly. Gossip loses packets for longer, and may be blocked for one member. */
  #enableFaults(): void {
    const { scheduler } = this.#world;
    const { sockets, hosts } = this.#service;
    const random = this.#random;
    const member = oneOf(random, hosts);
    this.#faultsFromMs = scheduler.nowMs + randomInteger(random, 0, FAULT_PHASE_MS / 2);
    sockets.loss = random.next() * 0.3;
    if (member !== undefined && random.next() < 0.3) sockets.blocked.add(member.address);
    scheduler.schedule(randomInteger(random, 0, MAX_GOSSIP_OUTAGE_MS), () => {
      sockets.loss = 0;
      sockets.blocked.clear();
    });
  }

  #newInjector(faultNumbers: readonly number[] | null): FaultInjector {
    const { cluster } = this.#service;
    const { scheduler, randomFor } = this.#world;
    const own = replicaFaults(cluster, (running) => running.close());
    const short = own.filter(({ name }) => name !== 'wipe');
    const isFaultPhase = (): boolean =>
      scheduler.nowMs >= this.#faultsFromMs &&
      scheduler.nowMs < this.#faultsFromMs + FAULT_PHASE_MS;
    const kinds = drawFaults(this.#random, short).map((kind) => ({
      name: typeof kind === 'string' ? kind : kind.name,
      inject: (how: FaultContext) => isFaultPhase() && injectFault(kind, how),
    }));
    const used = this.#hasFaults ? kinds : [];
    return new FaultInjector(cluster, randomFor('faults'), used, FAULT_INTERVAL_MS, faultNumbers);
  }

  /** Raft's invariants cover a single cluster's history, so a restore or recovery disables them. */
  #raftInvariants(): Invariant[] {
    return replicaInvariants((id) => this.#operator.decommissioned.has(id)).map((rule) => ({
      ...rule,
      watch: (facts, violated) =>
        rule.watch(facts, (message) => {
          if (this.#operator.hasOriginalCluster) violated(message);
        }),
    }));
  }

  #count(what: string): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1;
  }

  async #until(isDone: () => boolean, ms: number): Promise<boolean> {
    const { cluster } = this.#service;
    const stepped = (process: SimProcess): void => this.#neighbor?.service.cluster.stepped(process);
    const hasHappened = await cluster.until(isDone, ms, stepped);
    if (this.#world.checker.violation === null) return hasHappened;
    for (const host of cluster.nodes) this.#world.write?.('--', describeReplica(host));
    throw new Error('an invariant was violated');
  }
}

/** Simulates a service on a deployment platform. Deterministic for given options. */
export function runPlatform(options: RunOptions, script?: Script): Promise<RunResult> {
  return new PlatformRun(options, script).run();
}
