import { insertSorted } from './insert-sorted.ts';

/** A pending timer in the protocol core. */
export interface Timer<Handler> {
  atMs: number;
  readonly handler: Handler;
  /** True for a timeout on another member's response; see {@link Timers.postponeTimeouts}. */
  readonly isTimeout: boolean;
}

/** A node's timer queue. It only stores deadlines; the runtime owns the clock and polls it. */
export class Timers<Handler> {
  /** Sorted by deadline to avoid scans: an attacker can create thousands by forging members. */
  readonly #timers: Timer<Handler>[] = [];

  /** When the earliest timer is due; `Infinity` for none. */
  get nextMs(): number {
    return this.#timers[0]?.atMs ?? Number.POSITIVE_INFINITY;
  }

  start(atMs: number, handler: Handler, isTimeout = false): Timer<Handler> {
    const timer = { atMs, handler, isTimeout };
    insertSorted(this.#timers, timer, (each) => each.atMs);
    return timer;
  }

  /** Stops a timer; does nothing if it has fired. */
  stop(timer: Timer<Handler> | null): void {
    const at = timer === null ? -1 : this.#timers.indexOf(timer);
    if (at >= 0) this.#timers.splice(at, 1);
  }

  /** Removes and returns the earliest timer that is due. */
  takeDue(nowMs: number): Timer<Handler> | null {
    return this.nextMs > nowMs ? null : (this.#timers.shift() ?? null);
  }

  /**
   * Postpones all earlier response timeouts to `untilMs`. After a stall, this gives the process
   * time to read the responses that arrived meanwhile.
   */
  postponeTimeouts(untilMs: number): void {
    for (const timer of this.#timers) {
      if (timer.isTimeout && timer.atMs < untilMs) timer.atMs = untilMs;
    }
    this.#timers.sort((a, b) => a.atMs - b.atMs);
  }
}
