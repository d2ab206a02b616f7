import { bytesEqual, concatBytes } from '../../../internal/bytes.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { TimeSlicer } from '../../../internal/time/time-slicer.ts';
import { asError, performStep } from '../../errors.ts';
import type { SnapshotBuilder, VerificationLimits } from '../../ports/snapshot-builder.ts';
import type { FsmLoop } from '../fsm/fsm-loop.ts';
import type { NodeContext } from '../shared/context.ts';
import { MemorySink, persistFSM } from './persist.ts';
import { ProgressWatch } from './progress-watch.ts';
import { type CapturedState, runBuild, type StateEpoch } from './snapshot-build.ts';

const DEFAULT_LIMITS: VerificationLimits = { maxInputBytes: 1024 * 1024, firstCheckCommands: 100 };
/** Verification ends once encoding the live FSM pauses commands for longer than this. */
const MAX_ENCODING_MS = 50;
/**
 * Small commands can create a large state. Verification ends once an encoding exceeds this size.
 */
const MAX_ENCODING_BYTES = 4 * 1024 * 1024;
/**
 * The delay between two encodings of the same state, long enough for any timestamp in them to
 * differ.
 */
const CLOCK_TICK_MS = 2;

/** The error that is logged if a build differs from the live FSM. */
export const BUILD_DIFFERS =
  'snapshot worker rebuilt a different state, taking snapshots on the main thread until restart';
/** The warning that is logged if a build cannot be compared with the live FSM. */
export const NOT_VERIFIED = 'failed to verify the snapshot worker';

const LIKELY_CAUSES =
  'Likely causes: a library or global is configured only on the main thread; the live FSM is ' +
  'changed outside apply() and restore(); apply() is not deterministic; or restore() loses or ' +
  'reorders data. See docs/guides/worker-snapshots.md#verification';

/**
 * Compares snapshot builds with the live FSM while that is cheap. A build that is being verified
 * never writes to the snapshot store, so a mismatched snapshot cannot be stored.
 */
export class BuildVerifier {
  readonly limits: VerificationLimits;
  readonly #context: NodeContext;
  readonly #fsm: FsmLoop;
  readonly #builder: SnapshotBuilder;
  #isEnabled = true;
  #mismatch: Error | null = null;

  constructor(context: NodeContext, fsm: FsmLoop, builder: SnapshotBuilder) {
    this.limits = builder.verification ?? DEFAULT_LIMITS;
    this.#context = context;
    this.#fsm = fsm;
    this.#builder = builder;
  }

  /** Set once a build has differed from the live FSM. The builder must not be used afterward. */
  get mismatch(): Error | null {
    return this.#mismatch;
  }

  /**
   * Captures the live FSM's encoding, at the index of `planned` or a later one. Returns `null` if
   * the build is not to be verified. Rejects if a restore has happened since `planned`.
   */
  async encodeIfCheap(planned: CapturedState<unknown>): Promise<CapturedState<Uint8Array> | null> {
    const { epoch } = planned;
    const { maxInputBytes } = this.limits;
    if (!this.#isEnabled || epoch.replayBytes >= maxInputBytes) return null;
    const baseBytes = await this.#sizeOfBase(epoch);
    if (baseBytes + epoch.replayBytes >= maxInputBytes) return null;
    const { snapshot, ...captured } = await this.#fsm.capture(async () => {
      const isStillCheap = !epoch.signal.aborted && baseBytes + epoch.replayBytes < maxInputBytes;
      return isStillCheap ? this.#encode() : null;
    });
    epoch.signal.throwIfAborted();
    return snapshot && { ...captured, snapshot };
  }

  /** Runs a build up to the index of `live`, and returns whether it wrote the same bytes. */
  async verify(live: CapturedState<Uint8Array>): Promise<boolean> {
    const { index, term, epoch, snapshot: expected } = live;
    const sink = new ComparingSink(expected);
    const range = { index, term, base: epoch.base };
    await ProgressWatch.run(this.#context, (watch) =>
      runBuild(this.#context, this.#builder, range, sink, epoch.signal, watch),
    );
    epoch.signal.throwIfAborted();
    if (sink.isEqual) return true;

    const { snapshot: isDeterministic } = await this.#fsm.capture(() =>
      this.#isDeterministic(live),
    );
    epoch.signal.throwIfAborted();
    this.#isEnabled = false;
    if (!isDeterministic) return false;
    this.#mismatch = new RaftError(
      'ERR_SNAPSHOT_WORKER',
      `the snapshot that the worker thread built at index ${index} (${sink.sizeBytes} bytes) ` +
        `differs from the live FSM's (${expected.length} bytes). ${LIKELY_CAUSES}`,
    );
    this.#context.node.logger.error({ error: this.#mismatch }, BUILD_DIFFERS);
    return false;
  }

  async #sizeOfBase({ base }: StateEpoch): Promise<number> {
    if (base === null) return 0;
    const { snaps } = this.#context.dependencies;
    const stored = await performStep('ERR_SNAPSHOT', 'failed to list snapshots', () =>
      snaps.list(),
    );
    return stored.find(({ id }) => id === base.id)?.size ?? Number.POSITIVE_INFINITY;
  }

  /** Returns false if two encodings of one live state differ. Commands must be paused. */
  async #isDeterministic(live: CapturedState<Uint8Array>): Promise<boolean> {
    if (live.epoch.signal.aborted) return false;
    // Commands may have been applied during the build, which makes the first encoding obsolete.
    const first = this.#fsm.fsmIndex === live.index ? live.snapshot : await this.#encode();
    await new Promise<void>((resume) => this.#context.clock.setTimer(CLOCK_TICK_MS, resume));
    const second = await this.#encode();
    // If either encoding failed, assume that encoding is deterministic, so the mismatch is
    // reported.
    return first === null || second === null || bytesEqual(first, second);
  }

  /** Encodes the live FSM, or returns `null` if that fails. Commands must be paused. */
  async #encode(): Promise<Uint8Array | null> {
    const { dependencies, clock, node, stopSignal } = this.#context;
    stopSignal.throwIfAborted();
    const sink = new MemorySink(MAX_ENCODING_BYTES, new TimeSlicer(clock).start());
    const startMs = clock.monotonicMs();
    try {
      await persistFSM(dependencies.fsm, sink, stopSignal);
      return concatBytes(sink.chunks);
    } catch (thrown) {
      stopSignal.throwIfAborted();
      if (!sink.isFull) node.logger.warn({ error: asError(thrown) }, NOT_VERIFIED);
      return null;
    } finally {
      if (sink.isFull || clock.monotonicMs() - startMs > MAX_ENCODING_MS) this.#isEnabled = false;
    }
  }
}

/** Compares the data that it receives with `expected`, and keeps none of it. */
class ComparingSink extends MemorySink {
  readonly #expected: Uint8Array;
  #differs = false;

  constructor(expected: Uint8Array) {
    super();
    this.#expected = expected;
  }

  get isEqual(): boolean {
    return !this.#differs && this.sizeBytes === this.#expected.length;
  }

  protected override accept(chunk: Uint8Array, offset: number): void {
    this.#differs ||= !bytesEqual(chunk, this.#expected.subarray(offset, offset + chunk.length));
  }
}
