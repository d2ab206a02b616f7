import type { Diagnosis } from '../../../../addons/admin/diagnosis/diagnosis-types.ts';
import { REPLICA_LIMITS } from '../../../../addons/replica/replica-limits.ts';
import { type Random, randomInteger } from '../../../../internal/random.ts';
import { asError } from '../../../../raft/errors.ts';
import { NODE_LIMITS } from '../../../../raft/runtime/shared/node-limits.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import { newWorld, randomStreams, type TracedWorld } from '../../../../testing/sim/world/world.ts';
import { NetworkWithDNS } from '../platform/dns.ts';
import { Neighbor } from '../platform/neighbor.ts';
import { ReplicaOperator } from '../platform/operator.ts';
import { type Host, Service } from '../platform/service.ts';
import { ServiceMonitor } from '../platform/service-monitor.ts';
import { CALL_TIMEOUT_MS } from '../platform/subcommands.ts';
import { drawReplicaProfile } from '../profiles.ts';
import { buildRunResult, type RunOptions, type RunResult } from '../run-result.ts';
import { followAdvice } from './advice.ts';
import { describeDiagnosis, status } from './commands.ts';
import { Deployment, LINK_FAULTS, SERVER_FAULTS, VIEW_FAULTS } from './faults.ts';
import {
  checkClusterIdentity,
  checkFailureTolerance,
  checkWriteAvailability,
  type Discrepancy,
  tryWrites,
} from './verify.ts';

const IDS = ['n1', 'n2', 'n3', 'n4', 'n5'];
/** The `startReplica` defaults, which the diagnosis thresholds are tuned for. */
const PROFILE = { heartbeatTimeoutMs: 1000, rpcTimeoutMs: 10_000, limits: NODE_LIMITS };
/** How long a fault persists before the operator runs `status`. */
const FAULT_AGE_MS = [15_000, 30_000] as const;
/** A trial may change the leader and leaves large entries behind; the second covers that state. */
const TRIALS = 2;
/** The operator reruns `status` at this interval, for at most `MAX_ROUNDS` rounds. */
const ROUND_MS = 5000;
const MAX_ROUNDS = 20;
/** The share of faults that hide most servers from the operator. */
const PARTIAL_VIEW_SHARE = 0.2;

/** Injects persistent faults into a service, verifies the diagnosis, then follows its advice. */
class DiagnosisRun {
  readonly #world: TracedWorld;
  readonly #random: Random;
  readonly #operator: ReplicaOperator;
  readonly #estate: Deployment;
  readonly #faultNumbers: readonly number[];
  readonly #injected = new Map<string, number>();
  readonly #queried = new Set<Host>();
  readonly #counts: Record<string, number> = {};

  constructor({ seed, faultNumbers, traceLines = 0 }: RunOptions) {
    const random = randomStreams(seed)('setup');
    const profile = drawReplicaProfile(random, PROFILE);
    const plain = newWorld({ seed, profile, rules: [], traceLines });
    const network = new NetworkWithDNS(plain.scheduler, plain.randomFor('names'), plain.checker);
    this.#world = { ...plain, network };
    this.#random = random;
    const service = new Service('orders', this.#world, REPLICA_LIMITS);
    this.#operator = new ReplicaOperator({
      service,
      monitor: new ServiceMonitor(service, (rule, text) => plain.checker.violated(rule, text)),
      network,
      neighbor: new Neighbor(service, network, IDS),
      usesGossip: false,
      staleDNSProbability: 0,
      count: (what) => {
        this.#counts[what] = (this.#counts[what] ?? 0) + 1;
      },
      until: (isDone, ms) => this.#until(isDone, ms),
    });
    const size = oneOf(random, [1, 2, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5]);
    const peers = IDS.slice(0, size);
    const manifest = size >= 3 && random.next() < 0.25 ? { expect: size } : { peers };
    this.#estate = new Deployment(this.#operator, peers, manifest);
    const drawn = [1, 2].slice(0, size === 1 ? 0 : oneOf(random, [0, 1, 1, 1, 2, 2, 2, 2, 2, 2]));
    this.#faultNumbers = faultNumbers ?? drawn;
  }

  async run(): Promise<RunResult> {
    try {
      await this.#injectFaults();
      for (let trial = 0; trial < TRIALS; trial += 1) await this.#verifyDiagnosis();
      await this.#heal();
    } catch (error) {
      this.#world.checker.violated('waits-complete', asError(error).message);
    }
    const faults = { faultNumbers: this.#faultNumbers, injected: this.#injected };
    return buildRunResult(this.#world, faults, this.#counts);
  }

  /** Starts the service and injects the faults, with or without a client writing. */
  async #injectFaults(): Promise<void> {
    const operator = this.#operator;
    const deployment = this.#estate;
    const random = this.#random;
    const { monitor, until } = operator.site;
    for (const id of deployment.ids) deployment.start(id);
    operator.init(operator.pickHost(operator.hosts));
    await operator.untilReady();
    await operator.waitFor('some writes', () => monitor.writes >= 5);
    deployment.clusterID = monitor.ledger.activeClusterID ?? '';
    monitor.isPaused = random.next() < 0.4;
    const leader = operator.hosts.find(({ isLeader }) => isLeader)?.id;
    const spared = oneOf(random, deployment.ids);
    for (const number of this.#faultNumbers) {
      const own = this.#world.randomFor(`fault ${number}`);
      let id = (own.next() < 0.3 ? leader : oneOf(own, deployment.ids)) ?? '';
      let kinds = id === spared || own.next() < 0.4 ? LINK_FAULTS : SERVER_FAULTS;
      if (own.next() < PARTIAL_VIEW_SHARE) {
        id = spared ?? '';
        kinds = VIEW_FAULTS;
      }
      const name = oneOf(own, Object.keys(kinds)) ?? '';
      this.#world.write?.('--', `fault ${number}: ${id} ${name}`);
      this.#injected.set(name, (this.#injected.get(name) ?? 0) + 1);
      await kinds[name]?.(deployment, id, own);
      await until(() => false, randomInteger(own, 0, 2000));
    }
    if (random.next() < 0.5) await tryWrites(operator, operator.hosts, true, CALL_TIMEOUT_MS);
  }

  async #verifyDiagnosis(): Promise<void> {
    const deployment = this.#estate;
    await this.#until(() => false, randomInteger(this.#random, ...FAULT_AGE_MS));
    const diagnosis = await this.#runStatus();
    this.#operator.site.count(diagnosis.health);
    if (this.#faultNumbers.length === 0 && diagnosis.health !== 'HEALTHY') {
      this.#failOn(diagnosis, ['no-false-alarm', 'there is no fault']);
    }
    this.#failOn(diagnosis, await checkWriteAvailability(deployment, diagnosis));
    this.#failOn(diagnosis, await checkFailureTolerance(deployment, diagnosis));
  }

  /** Follows the advice until the cluster is HEALTHY. Every replica must then have all writes. */
  async #heal(): Promise<void> {
    const deployment = this.#estate;
    for (let round = 1; ; round += 1) {
      await this.#until(() => false, ROUND_MS);
      const diagnosis = await this.#runStatus();
      if (diagnosis.health === 'HEALTHY') {
        // The monitor checks the data of each replica that acknowledges a write.
        this.#failOn(diagnosis, await checkWriteAvailability(deployment, diagnosis));
        if (diagnosis.clusterID !== deployment.clusterID) {
          this.#failOn(diagnosis, [
            'no-write-is-lost',
            `the writes are in ${deployment.clusterID}`,
          ]);
        }
        return;
      }
      if (round === MAX_ROUNDS)
        this.#failOn(diagnosis, ['advice-restores-health', 'the advice was followed']);
      await followAdvice(deployment, diagnosis);
    }
  }

  async #runStatus(): Promise<Diagnosis> {
    const operator = this.#operator;
    const deployment = this.#estate;
    await operator.waitFor('a reachable server', () => deployment.reachable.length > 0);
    // Rotate through the servers: with gossip, a replica may be the only one aware of its problem.
    if (deployment.reachable.every((host) => this.#queried.has(host))) this.#queried.clear();
    const queried = operator.pickHost(
      deployment.reachable.filter((host) => !this.#queried.has(host)),
    );
    this.#queried.add(queried);
    const diagnosis = await status(operator, queried.address);
    this.#failOn(diagnosis, checkClusterIdentity(deployment, diagnosis, queried));
    return diagnosis;
  }

  #failOn(diagnosis: Diagnosis, discrepancy: Discrepancy | null): void {
    if (discrepancy === null) return;
    const [rule, message] = discrepancy;
    this.#world.checker.violated(
      rule,
      `${message}, but status said ${describeDiagnosis(diagnosis)}`,
    );
    throw new Error('an invariant was violated');
  }

  async #until(isDone: () => boolean, ms: number): Promise<boolean> {
    const { service, neighbor } = this.#operator.site;
    const stepped = (process: SimProcess): void => neighbor?.service.cluster.stepped(process);
    const hasHappened = await service.cluster.until(isDone, ms, stepped);
    if (this.#world.checker.violation === null) return hasHappened;
    throw new Error('an invariant was violated');
  }
}

/** Checks the output of `quorate status` for a faulty service. Deterministic for given options. */
export function runDiagnosis(options: RunOptions): Promise<RunResult> {
  return new DiagnosisRun(options).run();
}
