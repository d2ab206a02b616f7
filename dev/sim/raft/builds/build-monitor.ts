import { onAbort } from '../../../../internal/abort.ts';
import { writesAsHclog } from '../../../../internal/log/hclog.ts';
import type { Logger } from '../../../../internal/log/logger.ts';
import { asError, ErrRaftShutdown } from '../../../../raft/errors.ts';
import type { SnapshotBuild } from '../../../../raft/ports/snapshot-builder.ts';
import { BUILD_DIFFERS, NOT_VERIFIED } from '../../../../raft/runtime/snapshot/build-verifier.ts';
import { DigestSink } from '../../../../raft/runtime/snapshot/digest-sink.ts';
import { BUILD_FAILED } from '../../../../raft/runtime/snapshot/snapshot-loop.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';

/** The situations that a search should reach. */
export const buildEvents = [
  'build starts',
  'build completes',
  'build fails',
  'build is verified',
  'build omits a command',
  'wrong build is detected',
  'snapshot thread dies',
  'fallback to the live FSM',
  'compaction during a build',
  'InstallSnapshot during a build',
  'user restore during a build',
  'shutdown during a build',
] as const;

/** One of {@link buildEvents}. */
export type BuildEvent = (typeof buildEvents)[number];

/** Matches the errors that a simulated disk injects. */
const DISK_ERROR = /EIO|ENOSPC/;

/** True if the node compares the data in `sink` with its live FSM. */
export function isVerified(sink: SnapshotBuild['sink']): boolean {
  return sink instanceof DigestSink;
}

/**
 * Checks how the snapshot builds of one process end. The ordinary snapshot invariants check their
 * output, but would not notice a broken build that is hidden by a correct fallback.
 */
export class BuildMonitor {
  readonly #node: SimNode;
  readonly #record: (event: BuildEvent) => void;
  readonly #injected = new Set<unknown>();
  /** The most recent build, and the error that it was rejected with. */
  #latest: { readonly signal: AbortSignal; isRestored: boolean; error?: unknown } | null = null;

  /** The signal of the last build that returned a wrong snapshot. */
  #wrongBuild: AbortSignal | null = null;
  #mismatch: unknown = null;
  /** True once a verified build has finished. */
  #mayStore = false;

  constructor(node: SimNode, record: (event: BuildEvent) => void) {
    this.#node = node;
    this.#record = record;
  }

  /** Returns an error that justifies a fallback. */
  inject(event: BuildEvent): Error {
    const error = new Error(`injected fault: ${event}`);
    this.#injected.add(error);
    this.#record(event);
    return error;
  }

  /** Records that a build is about to return a wrong snapshot. */
  returnsWrongSnapshot({ signal }: SnapshotBuild): void {
    this.#wrongBuild = signal;
    this.#record('build omits a command');
  }

  /** Checks that a build for the store comes after a verification. */
  requireVerification({ sink }: SnapshotBuild): void {
    if (isVerified(sink) || this.#mayStore) return;
    this.#violated('wrong-builds-are-detected', 'stores a build before it has verified one');
  }

  /** Records that the live FSM was restored, which invalidates a running build. */
  restored(): void {
    if (this.#latest !== null) this.#latest.isRestored = true;
  }

  /** Calls `run`, and records the events that race with it. */
  async watch({ base, sink, signal }: SnapshotBuild, run: () => Promise<void>): Promise<void> {
    const { disk } = this.#node;
    const { firstIndex } = disk.durable;
    const isCompactable = firstIndex > 0 && firstIndex <= (base?.meta.index ?? 0);
    this.#latest = { signal, isRestored: false };
    this.#record('build starts');
    if (isVerified(sink)) this.#record('build is verified');
    if (this.#mismatch !== null || this.#wrongBuild?.aborted === false) {
      this.#violated('wrong-builds-are-detected', 'uses its builder again after a wrong build');
    }
    this.#wrongBuild = null;
    const close = sink.close.bind(sink);
    sink.close = () => {
      if (this.#isCanceled) this.#violated('canceled-builds-end', 'stores a canceled build');
      this.#record('build completes');
      return close();
    };
    const removeAbortListener = onAbort(signal, () => this.#record(this.#cancellation(signal)));
    try {
      await run();
      this.#mayStore ||= isVerified(sink) && !signal.aborted;
    } catch (error) {
      this.#latest.error = error;
      throw error;
    } finally {
      removeAbortListener();
      if (isCompactable && !signal.aborted && disk.durable.firstIndex !== firstIndex) {
        this.#record('compaction during a build');
      }
    }
  }

  /** Wraps the node's logger, because a warning is the only report of a fallback and its cause. */
  watchLogger(logger: Logger): Logger {
    const watched: Logger = {
      ...logger,
      warn: (fields, message) => {
        logger.warn(fields, message);
        const { error } = fields;
        if (message === BUILD_FAILED) this.#checkFallback(asError(error));
        if (message === NOT_VERIFIED) this.#checkCause(asError(error));
      },
      error: (fields, message) => {
        logger.error(fields, message);
        const { error } = fields;
        if (message === BUILD_DIFFERS) this.#checkMismatch(error);
      },
    };
    // Without this marker the node would pass errors as text.
    return Object.assign(watched, { [writesAsHclog]: true });
  }

  get #isCanceled(): boolean {
    if (this.#latest === null) return false;
    return this.#latest.signal.aborted || this.#latest.isRestored || this.#node.isRestoring;
  }

  #cancellation({ reason }: AbortSignal): BuildEvent {
    if (reason === ErrRaftShutdown) return 'shutdown during a build';
    return this.#node.isLeader ? 'user restore during a build' : 'InstallSnapshot during a build';
  }

  #checkMismatch(error: unknown): void {
    this.#mismatch = error;
    this.#record('wrong build is detected');
    if (this.#wrongBuild !== null) return;
    this.#violated('builds-fail-only-for-cause', 'reports that a correct build differs');
  }

  #checkFallback(error: Error): void {
    this.#record('fallback to the live FSM');
    // The builder had failed earlier, so no build was started.
    if (!this.#injected.has(error) && error !== this.#mismatch) this.#checkCause(error);
  }

  #checkCause({ cause, message }: Error): void {
    const { disk } = this.#node;
    if (this.#isCanceled && cause === this.#latest?.error) {
      this.#violated('canceled-builds-end', `falls back after a cancellation: ${message}`);
    }
    const isDiskFault = disk.isCorrupt || (disk.hasFailed && DISK_ERROR.test(message));
    if (isDiskFault || this.#injected.has(cause)) return;
    this.#violated('builds-fail-only-for-cause', `falls back without a fault: ${message}`);
  }

  #violated(invariant: string, message: string): void {
    this.#node.world.checker.violated(invariant, `${this.#node.id} ${message}`);
  }
}
