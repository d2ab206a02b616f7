import { currentMicrotaskRun, type MicrotaskRun } from './microtask.ts';

/**
 * Measures the longest time for which an async call holds the thread. If the call waits between
 * `enter` and `leave`, other code may have used the time, which therefore does not count.
 */
export class BlockStopwatch {
  longestMs = 0;
  readonly #nowMs: () => number;
  #run: MicrotaskRun = { isOver: true };
  #startMs = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** The call takes control. */
  enter(): void {
    if (!this.#run.isOver) return;
    this.#run = currentMicrotaskRun();
    this.#startMs = this.#nowMs();
  }

  /** The call gives control back. */
  leave(): void {
    if (!this.#run.isOver) this.longestMs = Math.max(this.longestMs, this.#nowMs() - this.#startMs);
  }
}
