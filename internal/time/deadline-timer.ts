import type { Clock, TimerHandle } from './clock.ts';

/** The platform's timer may fire this much too early. */
const TOLERANCE_MS = 0.5;

/**
 * A timer optimized for frequent postponement: the underlying timer keeps running and is re-armed
 * if it fires before the deadline. Pending messages are handled before expiry, so that a local
 * stall is not mistaken for an unresponsive peer (invariant 13: allow for process pauses).
 */
export class DeadlineTimer {
  readonly #clock: Clock;
  readonly #onExpired: (lateMs: number) => void;
  #deadlineMs: number | null = null;
  #handle: TimerHandle | null = null;
  /** When the platform's timer fires; earlier than the deadline if that was postponed. */
  #handleAtMs = 0;

  /** @param onExpired receives the milliseconds elapsed since the deadline */
  constructor(clock: Clock, onExpired: (lateMs: number) => void) {
    this.#clock = clock;
    this.#onExpired = onExpired;
  }

  /** Schedules the timer to fire once after `delayMs`, replacing any previous deadline. */
  set(delayMs: number): void {
    const deadlineMs = this.#clock.monotonicMs() + delayMs;
    this.#deadlineMs = deadlineMs;
    if (this.#handle !== null && this.#handleAtMs <= deadlineMs) return;
    this.#handle?.cancel();
    this.#arm(deadlineMs);
  }

  /** Stops the timer until it is set again. */
  cancel(): void {
    this.#deadlineMs = null;
    this.#handle?.cancel();
    this.#handle = null;
  }

  #arm(deadlineMs: number): void {
    this.#handleAtMs = deadlineMs;
    this.#handle = this.#clock.setTimer(deadlineMs - this.#clock.monotonicMs(), () => {
      this.#handle = null;
      if (this.#deadlineMs === null) return;
      if (this.#lateMs(this.#deadlineMs) < -TOLERANCE_MS) this.#arm(this.#deadlineMs);
      else this.#clock.afterIO(() => this.#expire());
    });
  }

  #expire(): void {
    // Set or canceled since the platform's timer fired.
    if (this.#deadlineMs === null || this.#handle !== null) return;
    const lateMs = this.#lateMs(this.#deadlineMs);
    if (lateMs < -TOLERANCE_MS) {
      this.#arm(this.#deadlineMs);
      return;
    }
    this.#deadlineMs = null;
    this.#onExpired(Math.max(lateMs, 0));
  }

  #lateMs(deadlineMs: number): number {
    return this.#clock.monotonicMs() - deadlineMs;
  }
}
