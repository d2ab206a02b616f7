import type { Clock, TimerHandle } from './clock.ts';

/** The platform's timer may fire this much too early. */
const TOLERANCE_MS = 0.5;

/**
 * A timer that is postponed more often than it expires. Postponing costs two assignments: the
 * platform's timer keeps running, and is set again if it fires too early. Messages that have
 * already arrived are handled before the timer expires (rule 13).
 */
export class DeadlineTimer {
  readonly #clock: Clock;
  readonly #onExpired: (lateMs: number) => void;
  #deadlineMs: number | null = null;
  #handle: TimerHandle | null = null;
  /** When the platform's timer fires; earlier than the deadline if that was postponed. */
  #handleAtMs = 0;

  /** @param onExpired receives how many milliseconds late it is called */
  constructor(clock: Clock, onExpired: (lateMs: number) => void) {
    this.#clock = clock;
    this.#onExpired = onExpired;
  }

  /** Expires once after `delayMs`; replaces an earlier setting. */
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
    // Set or cancelled since the platform's timer fired.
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
