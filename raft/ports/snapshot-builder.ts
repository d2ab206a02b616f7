import type { ReleasableReader } from '../../internal/releasable-reader.ts';
import type { SharingCodec } from '../../internal/shared-objects.ts';
import type { Log } from './log.ts';
import type { SnapshotMeta, SnapshotSink } from './snapshot.ts';

/** The settings of a node that determine how log entries reach its FSM. */
export interface ReplayConfig {
  /** See `Config.maxAppendEntries`: the maximum length of a batch. */
  readonly maxAppendEntries: number;
  /** See `Config.skipEntries`. */
  readonly skipEntries: readonly string[];
}

/** A snapshot whose chunks the receiver may detach. */
export type OwnedChunks = Uint8Array<ArrayBuffer>[];

/** The input and output of one snapshot build. */
export interface SnapshotBuild {
  /** The snapshot to start from, or `null` if `entries` start at index 1. */
  readonly base: { readonly meta: SnapshotMeta; readonly reader: ReleasableReader } | null;
  /** All entries after `base`, up to the index of the new snapshot, in bounded batches. */
  readonly entries: AsyncIterable<readonly Log[]>;
  readonly config: ReplayConfig;
  /** Receives the new snapshot. Only the node closes or cancels it. */
  readonly sink: SnapshotSink;
  /** True to write the snapshot whatever free space the disk reports. */
  readonly ignoresSpace?: boolean;
  /** Aborted by a restore or by shutdown. */
  readonly signal: AbortSignal;
  /** Tells the node that the build is not stuck. */
  readonly onProgress: () => void;
  /** Tells the node that `persist` wrote after it had returned. The build may have ended long ago. */
  readonly onLateWrite: () => void;
  /** Tells the node that `persist` returned without closing its sink, so it may still write. */
  readonly onSinkLeftOpen: () => void;
}

/** Limits that determine when the node verifies a build by comparing it with the live FSM. */
export interface VerificationLimits {
  /** A build is verified if its base snapshot and its entries' data total less than this. */
  readonly maxInputBytes: number;
  /** One build is verified after this many commands, even if no snapshot is due. */
  readonly firstCheckCommands: number;
  /** Verifies one build of each run whatever its size, before any build is stored. */
  readonly verifyLargeState: boolean;
}

/** Makes the node verify no builds. */
export const UNVERIFIED: VerificationLimits = {
  maxInputBytes: 0,
  firstCheckCommands: Number.POSITIVE_INFINITY,
  verifyLargeState: false,
};

/** The failure of a builder that was stopped to keep the process within its memory limit. */
export class MemoryLimitError extends Error {
  constructor(limitBytes: number) {
    const limitMiB = Math.round(limitBytes / 2 ** 20);
    super(
      `the worker thread was stopped because the process neared its memory limit of ${limitMiB} MiB`,
    );
  }
}

/**
 * Builds snapshots by replaying the log into a second instance of an FSM. `withSnapshotWorker`
 * implements it with a worker thread, and the simulator without one.
 */
export interface SnapshotBuilder {
  /** The reason why the builder is permanently unavailable, or `null` if it can build. */
  readonly failure: Error | null;
  /** Overrides the default limits. */
  readonly verification?: Partial<VerificationLimits>;
  /** Lets verification ignore which objects the items of a typed snapshot share. */
  readonly codec?: SharingCodec;
  /**
   * Writes a snapshot to `build.sink`. Called for one build at a time. Rejects with a
   * `SnapshotStoreError` if the sink fails.
   */
  build(build: SnapshotBuild): Promise<void>;
  /** Resolves with true if both snapshots are the output of `v8.serialize` for the same value. */
  isSameV8Value?(one: OwnedChunks, other: OwnedChunks): Promise<boolean>;
  /** Resolves once the builder has stopped. Can be called more than once, and never rejects. */
  close(): Promise<void>;
}
