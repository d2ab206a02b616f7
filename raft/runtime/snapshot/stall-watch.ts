import type { Clock, TimerHandle } from '../../../internal/time/clock.ts';
import { currentMicrotaskRun } from '../../../internal/time/microtask.ts';

/** A stall is overestimated by at most this much. */
const TICK_MS = 25;

/**
 * Measures the longest event loop stall during a `persist`, except while it waits for the sink.
 * Unlike a `BlockStopwatch`, it sees the work that follows any `await`, but cannot prove whose it
 * is. Exact attribution would need async hooks, which slow every promise in the process.
 */
export class StallWatch {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  #timer: TimerHandle;
  /** When the event loop was last seen running. */
  #seenMs: number;
  #longestMs = 0;
  #pendingCalls = 0;

  /** @param signal ends the timer, so that a `persist` that hangs cannot keep the process alive */
  constructor(clock: Clock, signal: AbortSignal) {
    this.#signal = signal;
    this.#clock = clock;
    this.#seenMs = clock.monotonicMs();
    this.#timer = clock.setTimer(TICK_MS, () => this.#tick());
  }

  /** Notes the result of a call to the sink, before `persist` receives it. */
  sinkReturned(result: unknown): void {
    this.#measure();
    this.#pendingCalls += 1;
    const run = currentMicrotaskRun();
    const settled = (): void => {
      this.#pendingCalls -= 1;
      // A buffered write resolves without yielding, so the stall continues.
      if (run.isOver) this.#seenMs = this.#clock.monotonicMs();
    };
    Promise.resolve(result).then(settled, settled);
  }

  /** Returns the longest stall, in milliseconds. */
  stop(): number {
    this.#timer.cancel();
    this.#measure();
    return this.#longestMs;
  }

  #tick(): void {
    if (this.#signal.aborted) return;
    if (this.#pendingCalls === 0) this.#measure();
    this.#seenMs = this.#clock.monotonicMs();
    this.#timer = this.#clock.setTimer(TICK_MS, () => this.#tick());
  }

  #measure(): void {
    this.#longestMs = Math.max(this.#longestMs, this.#clock.monotonicMs() - this.#seenMs);
  }
}
