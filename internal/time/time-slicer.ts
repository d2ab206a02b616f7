import type { BlockStopwatch } from './block-stopwatch.ts';
import { type Clock, hasFakeTimers, systemClock } from './clock.ts';
import { isImmediateReplaced } from './immediate.ts';

/** How long work may run before it yields, so that heartbeats and reads are not delayed. */
export const SLICE_MS = 5;

type SliceClock = Pick<Clock, 'monotonicMs' | 'afterIO'>;

/** A slice never ends on this clock. */
const FROZEN_CLOCK: SliceClock = { monotonicMs: () => 0, afterIO: (resume) => resume() };

/** True if a test or the simulator controls the global timers, so a yield might never resume. */
function areTimersReplaced(): boolean {
  return hasFakeTimers() || isImmediateReplaced();
}

/** Divides long-running work into time slices: `if (slices.isDue) await slices.next()`. */
export class TimeSlices {
  readonly #clock: SliceClock;
  readonly #signal: AbortSignal | undefined;
  #startMs: number;

  /** Without a clock, the work is never interrupted. */
  constructor(clock = FROZEN_CLOCK, signal?: AbortSignal) {
    this.#clock = clock;
    this.#signal = signal;
    this.#startMs = clock.monotonicMs();
  }

  /** True if the current slice is used up. */
  get isDue(): boolean {
    return this.isDueAt(this.#clock.monotonicMs());
  }

  /** Like {@link isDue}, for a caller that has just read the clock. */
  isDueAt(nowMs: number): boolean {
    return nowMs - this.#startMs >= SLICE_MS;
  }

  /** Starts a new slice without yielding, for work that resumes after being idle. */
  restart(): void {
    this.#startMs = this.#clock.monotonicMs();
  }

  /** Lets timers and I/O run, and starts a new slice. Rejects if the work was canceled. */
  async next(): Promise<void> {
    const clock = this.#clock;
    // The first call may resume in the current turn of the event loop, before any timer has run.
    await new Promise<void>((resume) => clock.afterIO(() => clock.afterIO(resume)));
    this.#signal?.throwIfAborted();
    this.restart();
  }
}

/** Forwards `parts`, and yields to the event loop whenever a time slice is used up. */
export async function* timeSliced<T>(
  parts: AsyncIterable<T>,
  clock: SliceClock,
): AsyncGenerator<T, void> {
  const slices = new TimeSlices(clock);
  for await (const part of parts) {
    yield part;
    if (slices.isDue) await slices.next();
  }
}

/**
 * Gives the snapshots and restores of an FSM the clock and shutdown signal of its node. Slices are
 * measured in time, because the cost of an item depends on user code. An FSM inside a wrapper uses
 * the system clock, and notices a shutdown only when a read or write fails.
 */
export class TimeSlicer {
  /** Set when a node starts, before it restores a snapshot. */
  clock: SliceClock;
  /** Set by the node while it waits for a batch, to time the slices of that batch. */
  batchStopwatch: BlockStopwatch | null = null;
  #shutdown = new AbortController();

  constructor(clock: SliceClock = systemClock) {
    this.clock = clock;
  }

  /** Starts the first slice of a snapshot or restore. */
  start(): TimeSlices {
    const isFrozen = this.clock === systemClock && areTimersReplaced();
    return new TimeSlices(isFrozen ? FROZEN_CLOCK : this.clock, this.#shutdown.signal);
  }

  /** Cancels all work that starts before `stopped` settles. The FSM is then usable again. */
  cancelUntil(stopped: Promise<unknown>, reason: Error): void {
    this.#shutdown.abort(reason);
    const reset = (): void => {
      if (this.#shutdown.signal.aborted) this.#shutdown = new AbortController();
    };
    stopped.then(reset, reset);
  }
}
