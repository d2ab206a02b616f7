import type { Clock } from './clock.ts';

/**
 * Converts the monotonic time of a recurring event to a date. The two clocks are read and rounded
 * separately, so repeating a conversion can change its result. This class converts each time once.
 */
export class WallTimeCache {
  #monotonicMs = Number.NaN;
  #wallMs = 0;

  /** Returns the wall-clock time at `monotonicMs`, which is stable until that argument changes. */
  dateOf(monotonicMs: number, clock: Clock): Date {
    if (monotonicMs !== this.#monotonicMs) {
      const agoMs = clock.monotonicMs() - monotonicMs;
      this.#wallMs = clock.wallTime().getTime() - agoMs;
      this.#monotonicMs = monotonicMs;
    }
    return new Date(this.#wallMs);
  }
}
