import type { Machine } from '../../../addons/replica/map/replicated-map.ts';
import type { AllReplicaOptions } from '../../../addons/replica/options.ts';
import type { Replica } from '../../../addons/replica/replica.ts';
import type { ReplicaLimits } from '../../../addons/replica/replica-limits.ts';
import type { Random } from '../../../internal/random.ts';
import type { ServerID } from '../../../raft/configuration.ts';
import type { Log } from '../../../raft/ports/log.ts';
import type { Scheduler, SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { SimulatedDatabase } from '../durable/simulated-database.ts';

/** A workload's interface to its run. */
export interface ReplicaWorld {
  readonly seed: number;
  /** A random stream reserved for the workload. */
  readonly random: Random;
  /** The global clock. Its callbacks run outside all processes. */
  readonly scheduler: Scheduler;
  readonly ids: readonly ServerID[];
  /** This run's reduced limits. */
  readonly limits: ReplicaLimits;
  /** The leader rejects larger commands. */
  readonly maxCommandBytes: number;
  /** Adds a line to the trace that is printed on failure. */
  write(who: string, text: string): void;
  /** Fails the run. */
  violated(rule: string, message: string): void;
  /** Returns all entries committed before the current event, in order. */
  committed(): readonly Log[];
  /** True while the operator waits for all intact replicas to be ready, to replace a disk. */
  isReplacingDisks(): boolean;
}

/** A replica for which `startReplica` has resolved. It may not be ready yet. */
export interface StartedReplica {
  readonly id: ServerID;
  readonly process: SimProcess;
  readonly replica: Replica;
}

/** The `startReplica` options that the application supplies. */
export type ApplicationOptions = Pick<
  AllReplicaOptions<Machine, Record<string, Machine>>,
  'machine' | 'machines' | 'on'
>;

/**
 * Process lifecycle events. `closing` fires inside the process just before `replica.close()`, and
 * `closed` once that resolves. The process runs no code after `ended`.
 */
export type ProcessEvent = 'paused' | 'resumed' | 'closing' | 'closed' | 'ended';

/** The application that runs in every process, and the checker of its results. */
export interface ReplicaWorkload {
  /**
   * Called inside each new process, before its replica opens.
   *
   * @param database for its main state machine; `null` if that is in memory
   */
  optionsFor(
    id: ServerID,
    process: SimProcess,
    database: SimulatedDatabase | null,
  ): ApplicationOptions;
  /** Called inside the process once its replica has started. Clients use that process's timers. */
  started(started: StartedReplica): void;
  onProcessEvent(process: SimProcess, what: ProcessEvent): void;
  /** True if a `restore` has thrown in the newest process of this replica, which may then stop. */
  hasFailedRestore(id: ServerID): boolean;
  /** Faults have ended and all replicas are ready: clients make their last calls. */
  windDown(): void;
  /** Returns what is still pending, or `null`. Polled after each event following `windDown`. */
  waitingFor(): string | null;
  /** Returns all violations. Called once the replicas have converged, before they are closed. */
  check(replicas: readonly StartedReplica[]): readonly string[];
  /** Returns event counters, which a search totals and prints. */
  counts(): Readonly<Record<string, number>>;
}
