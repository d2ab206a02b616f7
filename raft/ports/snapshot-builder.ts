import { invalidArgument } from '../../internal/checks.ts';
import type { ReleasableReader } from '../../internal/releasable-reader.ts';
import type { FSM } from './fsm.ts';
import { fsmThreadOf } from './fsm-thread.ts';
import type { Log } from './log.ts';
import type { SnapshotMeta, SnapshotSink } from './snapshot.ts';

/** The settings of a node that determine how log entries reach its FSM. */
export interface ReplayConfig {
  /** See `Config.maxAppendEntries`: the maximum length of a batch. */
  readonly maxAppendEntries: number;
  /** See `Config.skipEntries`. */
  readonly skipEntries: readonly string[];
}

/** The input and output of one snapshot build. */
export interface SnapshotBuild {
  /** The snapshot to start from, or `null` if `entries` start at index 1. */
  readonly base: { readonly meta: SnapshotMeta; readonly reader: ReleasableReader } | null;
  /** All entries after `base`, up to the index of the new snapshot, in bounded batches. */
  readonly entries: AsyncIterable<readonly Log[]>;
  readonly config: ReplayConfig;
  /** Receives the new snapshot. Only the node closes or cancels it. */
  readonly sink: SnapshotSink;
  /** Aborted by a restore or by shutdown. */
  readonly signal: AbortSignal;
}

/** Limits that determine when the node verifies a build by comparing it with the live FSM. */
export interface VerificationLimits {
  /** A build is verified if its base snapshot and its entries' data total less than this. */
  readonly maxInputBytes: number;
  /** One build is verified after this many commands, even if no snapshot is due. */
  readonly firstCheckCommands: number;
}

/**
 * Builds snapshots by replaying the log into a second instance of an FSM. `withSnapshotWorker`
 * implements it with a worker thread, and the simulator without one.
 */
export interface SnapshotBuilder {
  /** The reason why the builder is permanently unavailable, or `null` if it can build. */
  readonly failure: Error | null;
  /** Replaces the default limits, in tests and in the simulator. */
  readonly verification?: VerificationLimits;
  /**
   * Writes a snapshot to `build.sink`. Called for one build at a time. Rejects with a
   * `SnapshotStoreError` if the sink fails.
   */
  build(build: SnapshotBuild): Promise<void>;
  /** Releases the builder's resources when the node shuts down. Never rejects. */
  close(): Promise<void>;
}

/**
 * The builder of each FSM. A copy or proxy of the FSM deliberately has none, because a wrapper can
 * change the state in ways that the builder's own instance would not reproduce.
 */
const builders = new WeakMap<object, SnapshotBuilder>();

/**
 * Marks an FSM that has a builder. Copies and proxies also have this property, which is how
 * {@link assertNotWrapped} detects them.
 */
const HAS_BUILDER = Symbol('has a snapshot builder');

/** Makes the node that runs `fsm` take its snapshots with `builder`. */
export function setSnapshotBuilder(fsm: FSM, builder: SnapshotBuilder): void {
  builders.set(fsm, builder);
  Reflect.defineProperty(fsm, HAS_BUILDER, { value: true, enumerable: true });
}

/** Returns the builder of `fsm`, or `null` if the node snapshots `fsm` directly. */
export function snapshotBuilderOf(fsm: unknown): SnapshotBuilder | null {
  return builders.get(Object(fsm)) ?? null;
}

/** Throws if `machine`, which is about to be wrapped in another FSM, uses a worker thread. */
export function assertNoWorkerThread(name: string, machine: unknown): void {
  if (fsmThreadOf(machine) !== null) {
    throw invalidArgument(
      `${name} was created by newWorkerFSM(), whose result must be passed directly to newRaft(). ` +
        'Typed state machines and replicas cannot run in a worker thread',
    );
  }
  if (snapshotBuilderOf(machine) === null) return;
  throw invalidArgument(
    `${name} was created by withSnapshotWorker(), whose result must be passed directly to ` +
      "newRaft(). Call typedFSM() inside the module's factory; replicas do not support " +
      'snapshot workers',
  );
}

/**
 * Throws if `fsm` is a copy or proxy of an FSM with a builder. The copy has no builder, but its
 * snapshots may be correct only if no commands are applied while they are written.
 */
export function assertNotWrapped(fsm: FSM): void {
  if (!(HAS_BUILDER in fsm) || builders.has(fsm)) return;
  throw invalidArgument(
    'fsm is a copy or proxy of the result of withSnapshotWorker(), which must be passed directly ' +
      "to newRaft(). Add wrappers inside the module's factory",
  );
}
