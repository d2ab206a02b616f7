import { isDisklessWorker } from '../../../../addons/admin/diskless-workers.ts';
import { randomInteger } from '../../../../internal/random.ts';
import { asError, hasCode } from '../../../../raft/errors.ts';
import { FaultInjector } from '../../../../testing/sim/faults/fault-injector.ts';
import {
  type FaultContext,
  injectFault,
  type ProgramFault,
} from '../../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { newWorld, randomStreams, type TracedWorld } from '../../../../testing/sim/world/world.ts';
import { Journal } from '../clients/journal.ts';
import { replicaInvariants } from '../invariants.ts';
import { drawReplicaProfile } from '../profiles.ts';
import { buildRunResult, type RunOptions, type RunResult } from '../run-result.ts';
import { type SimulatedReplica, SimulatedReplicas } from '../simulated-replicas.ts';
import { WorkerWorkload } from './workload.ts';

const VOTERS = ['a', 'b', 'c'];
const WORKER_COUNT = 2;
const FAULTS_MS = 12_000;
const FAULT_EVERY_MS = 4000;
/** Shorter than the default of 10 seconds, so that a short run has several evictions. */
const EVICT_AFTER_MS = 1500;
const MAX_WORKER_FAULT_MS = 7000;
const SUPERVISE_EVERY_MS = 500;
const LIVENESS_LIMIT_MS = 60_000;

/**
 * Three voters, and diskless workers that are paused, partitioned, evicted, killed and upgraded.
 */
class WorkerRun {
  readonly #world: TracedWorld;
  readonly #all: SimulatedReplicas<Journal>;
  readonly #workload: WorkerWorkload;
  readonly #injector: FaultInjector;
  /** The state machine version of the code that new processes run. */
  #codeVersion = 1;
  #startedWorkers = 0;
  #outdatedWorkers = 0;

  constructor({ seed, faultNumbers, traceLines = 0 }: RunOptions) {
    const random = randomStreams(seed)('workers');
    const profile = drawReplicaProfile(random, {
      nodes: VOTERS.length,
      heartbeatTimeoutMs: 1000,
      rpcTimeoutMs: oneOf(random, [400, 1000]),
      memberChanges: true,
      aimedFaults: 0,
    });
    this.#world = newWorld({ seed, profile, rules: replicaInvariants(), traceLines });
    this.#workload = new WorkerWorkload(this.#world);
    this.#all = new SimulatedReplicas({
      seed,
      ids: VOTERS,
      world: this.#world,
      machine: () => new Journal(this.#codeVersion, null),
      opened: (running) => {
        if (isDisklessWorker(running)) void this.#workload.runOn(running);
      },
    });
    const { cluster, replicas } = this.#all;
    // The default supervisor would restart a worker with its old ID and disk.
    cluster.close();
    for (const voter of replicas) voter.removal = { after: EVICT_AFTER_MS };
    const faults = this.#faults();
    this.#injector = new FaultInjector(
      cluster,
      random,
      faults,
      FAULT_EVERY_MS,
      faultNumbers ?? null,
    );
  }

  async run(): Promise<RunResult> {
    const { checker } = this.#world;
    try {
      this.#all.start();
      await this.#all.allReady();
      this.#supervise();
      this.#injector.start();
      await this.#all.run(FAULTS_MS);
      this.#injector.stop();
      this.#workload.stop();
      await this.#all.until('convergence', () => this.#hasConverged(), LIVENESS_LIMIT_MS);
      this.#check();
    } catch (error) {
      if (checker.violation === null) checker.violated('liveness', asError(error).message);
    }
    return buildRunResult(this.#world, this.#injector, {
      ...this.#workload.counts,
      workers: this.#startedWorkers,
      'outdated workers': this.#outdatedWorkers,
    });
  }

  get #workers(): SimulatedReplica<Journal>[] {
    return this.#all.replicas.filter(isDisklessWorker);
  }

  #faults(): ProgramFault[] {
    const outages = (['pause', 'pause', 'one-way', 'one-way', 'isolate'] as const).map((kind) =>
      this.#workerFault(kind, ({ host }, how) => {
        const others = VOTERS.map((id) => this.#all.get(id).host);
        const whileMs = randomInteger(how.random, 1, MAX_WORKER_FAULT_MS);
        injectFault(kind, { ...how, node: host, others, durationMs: whileMs });
      }),
    );
    return [
      ...outages,
      this.#workerFault('crash', (worker) => this.#all.lose(worker)),
      {
        name: 'voter-crash',
        inject: (how) => !isDisklessWorker(how.node) && injectFault('kill', how),
      },
      { name: 'upgrade', inject: (how) => this.#upgradeVoters(how) },
    ];
  }

  #workerFault(
    name: string,
    inject: (worker: SimulatedReplica<Journal>, how: FaultContext) => void,
  ): ProgramFault {
    return {
      name: `worker-${name}`,
      inject: (how) => {
        const worker = oneOf(how.random, this.#workers);
        if (worker === undefined) return false;
        this.#world.write?.(worker.id, `is the target of worker-${name}`);
        return inject(worker, how);
      },
    };
  }

  /** A rolling restart with newer code. Old workers must stop when the new version is active. */
  #upgradeVoters({ cluster, later, durationMs: whileMs }: FaultContext): boolean {
    if (this.#codeVersion > 1) return false;
    this.#codeVersion += 1;
    for (const [index, id] of VOTERS.entries()) {
      later(2 * index * whileMs, () => cluster.crash(this.#all.get(id).host, 'kill', whileMs));
    }
    return true;
  }

  /** Replaces crashed and outdated workers, as a process manager would. */
  #supervise(): void {
    for (const worker of this.#workers) {
      if (!hasCode(worker.failure, 'ERR_MACHINE_VERSION')) continue;
      this.#outdatedWorkers += 1;
      this.#all.lose(worker);
    }
    while (this.#workers.length < WORKER_COUNT) {
      this.#startedWorkers += 1;
      this.#all.start([this.#all.addDisklessWorker(`w${this.#startedWorkers}`)]);
    }
    this.#world.scheduler.schedule(SUPERVISE_EVERY_MS, () => this.#supervise());
  }

  /** True once exactly the running processes are members, and all have applied the whole log. */
  #hasConverged(): boolean {
    const { replicas } = this.#all;
    if (this.#workers.length < WORKER_COUNT || !this.#workload.isSettled) return false;
    return replicas.every(({ id, isReady, host }) => {
      const status = isReady ? host.running?.raft?.status() : undefined;
      if (status?.fsmIndex !== this.#world.checker.facts.committedUpTo) return false;
      const { members } = status;
      return members.length === replicas.length && members.some((member) => member.id === id);
    });
  }

  #check(): void {
    const { checker } = this.#world;
    const expected = this.#all.get('a').machine?.state.lines ?? [];
    for (const text of this.#workload.checkWrites(expected)) checker.violated('write-once', text);
    for (const { id, machine, running } of this.#all.replicas) {
      if (machine === null || running === null) throw new Error(`${id} is not running`);
      if (machine.state.lines.join() !== expected.join()) {
        checker.violated('same-state', `${id} has ${machine.state.lines}, but a has ${expected}`);
      }
      // The active version is provisional until the state machine applies its first command.
      if (expected.length > 0 && running.node.versionOf('') > machine.version) {
        checker.violated('outdated-code-stops', `${id} still runs version ${machine.version}`);
      }
      for (const text of this.#workload.checkJobs(running)) checker.violated('job-runs-once', text);
    }
  }
}

/** Runs diskless workers under faults. A violation is returned in the result, not thrown. */
export function runWorkers(options: RunOptions): Promise<RunResult> {
  return new WorkerRun(options).run();
}
