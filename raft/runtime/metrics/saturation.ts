/** Minimum interval between a loop's saturation reports. */
export const SATURATION_INTERVAL_MS = 1000;

/**
 * Measures the fraction of time that a loop is busy. The loop calls `sleeping` and `working`
 * alternately, starting with `sleeping`; time between out-of-order calls is ignored. Reports are
 * emitted from these calls, so an idle loop reports nothing. Go: `saturationMetric`.
 */
export class Saturation {
  readonly #intervalMs: number;
  readonly #nowMs: () => number;
  readonly #report: (saturation: number) => void;
  #lastReportMs: number;
  #sleepBeganMs: number | null = null;
  #workBeganMs: number | null = null;
  #sleptMs = 0;
  #lostMs = 0;

  /** @param report receives the busy fraction, from 0 to 1, since the last report */
  constructor(intervalMs: number, nowMs: () => number, report: (saturation: number) => void) {
    this.#intervalMs = intervalMs;
    this.#nowMs = nowMs;
    this.#report = report;
    this.#lastReportMs = nowMs();
  }

  /** Marks the loop as idle. */
  sleeping(): void {
    const nowMs = this.#nowMs();
    if (this.#sleepBeganMs !== null) this.#lostMs += nowMs - this.#sleepBeganMs;
    this.#sleepBeganMs = nowMs;
    this.#workBeganMs = null;
    this.#reportWhenDue(nowMs);
  }

  /** Marks the loop as busy. */
  working(): void {
    const nowMs = this.#nowMs();
    if (this.#workBeganMs !== null) this.#lostMs += nowMs - this.#workBeganMs;
    else if (this.#sleepBeganMs !== null) this.#sleptMs += nowMs - this.#sleepBeganMs;
    else this.#lostMs += nowMs - this.#lastReportMs;
    this.#workBeganMs = nowMs;
    this.#sleepBeganMs = null;
    this.#reportWhenDue(nowMs);
  }

  #reportWhenDue(nowMs: number): void {
    const sinceMs = nowMs - this.#lastReportMs;
    if (sinceMs < this.#intervalMs) return;
    const totalMs = sinceMs - this.#lostMs;
    const share = totalMs === 0 ? 0 : (totalMs - this.#sleptMs) / totalMs;
    this.#report(Math.round(share * 100) / 100);
    this.#sleptMs = 0;
    this.#lostMs = 0;
    this.#lastReportMs = nowMs;
  }
}
