import { canTuneGC } from '../../../internal/memory/gc.ts';
import { type Collection, observeCollections } from '../../../internal/memory/gc-observer.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { asError } from '../../errors.ts';
import type { NodeContext } from '../shared/context.ts';

/** Commands up to this size share pooled buffers, and cause few full collections. */
export const SMALL_COMMAND_BYTES = 1024;

const MINUTE_MS = 60_000;
const MAX_BUSY_MS = 0.1 * MINUTE_MS;
/** With fewer bytes of large commands in a minute, the collections have another cause. */
const MIN_BYTES_PER_MINUTE = 64 << 20;
/** Even the smallest headroom lasts for more bytes of commands, with all their copies. */
const MIN_BYTES_PER_COLLECTION = 2 << 20;
/** How long the status keeps the advice after the last minute that called for it. */
const ADVICE_MS = 15 * MINUTE_MS;

const WARNING =
  'full garbage collections took over 10% of a minute under large commands: ' +
  'call tuneGC() at startup, see docs/reference/benchmarks.md#garbage-collection';

/** What the watch needs from the JavaScript engine. */
export interface Collector {
  readonly canTune: () => boolean;
  readonly observe: typeof observeCollections;
}

const V8: Collector = { canTune: canTuneGC, observe: observeCollections };

interface Minute {
  readonly startMs: number;
  /** The time in the full collections that large commands account for. */
  busyMs: number;
}

/**
 * Detects that a node would gain from `tuneGC()`. It observes the collector only while large
 * commands arrive, and sets no timer: the collections themselves mark the time.
 */
export class GCWatch {
  readonly #context: Pick<NodeContext, 'clock' | 'node' | 'fail'>;
  readonly #collector: Collector;
  /** False once the node has stopped, or tuning is known to be on or useless. */
  #isEnabled: boolean;
  #stopObserving: (() => void) | null = null;
  /** `null` until the first collection is observed. */
  #minute: Minute | null = null;
  #bytesInMinute = 0;
  #bytesSinceCollection = 0;
  #exceededAtMs: number | null = null;

  constructor(context: Pick<NodeContext, 'clock' | 'node' | 'fail'>, collector = V8) {
    this.#context = context;
    this.#collector = collector;
    // Real collections must not affect a simulated node.
    this.#isEnabled = context.clock === systemClock;
  }

  /** See `NodeStatus.needsGCTuning`. */
  get needsTuning(): boolean {
    if (this.#exceededAtMs === null || !this.#collector.canTune()) return false;
    return this.#context.clock.monotonicMs() - this.#exceededAtMs < ADVICE_MS;
  }

  /** Records that the node has applied an entry of more than {@link SMALL_COMMAND_BYTES}. */
  applied(bytes: number): void {
    if (!this.#isEnabled) return;
    this.#bytesInMinute += bytes;
    this.#bytesSinceCollection += bytes;
    if (this.#stopObserving !== null || this.#bytesInMinute < MIN_BYTES_PER_MINUTE) return;
    this.#isEnabled = this.#collector.canTune();
    if (!this.#isEnabled) return;
    this.#bytesInMinute = 0;
    this.#stopObserving = this.#collector.observe((collection) => this.#collected(collection));
  }

  /** Stops observing permanently. */
  stop(): void {
    this.#isEnabled = false;
    this.#suspend();
  }

  #suspend(): void {
    this.#stopObserving?.();
    this.#stopObserving = null;
    this.#minute = null;
  }

  #collected({ startMs, busyMs, isFull }: Collection): void {
    // Collections are reported in batches, so some can follow the one that ended the observation.
    if (this.#stopObserving === null) return;
    if (this.#minute !== null && startMs - this.#minute.startMs >= MINUTE_MS) {
      if (this.#bytesInMinute < MIN_BYTES_PER_MINUTE) return this.#suspend();
      this.#minute = null;
      this.#bytesInMinute = 0;
    }
    this.#minute ??= { startMs, busyMs: 0 };
    if (!isFull) return;
    if (this.#bytesSinceCollection >= MIN_BYTES_PER_COLLECTION) this.#minute.busyMs += busyMs;
    this.#bytesSinceCollection = 0;
    const isLoaded = this.#bytesInMinute >= MIN_BYTES_PER_MINUTE;
    if (isLoaded && this.#minute.busyMs > MAX_BUSY_MS) this.#exceeded();
  }

  #exceeded(): void {
    if (!this.#collector.canTune()) return this.stop();
    const { clock, node, fail } = this.#context;
    const isFirst = this.#exceededAtMs === null;
    this.#exceededAtMs = clock.monotonicMs();
    try {
      if (isFirst) node.logger.warn({}, WARNING);
    } catch (error) {
      fail(asError(error));
    }
  }
}
