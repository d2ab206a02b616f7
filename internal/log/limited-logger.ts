import type { LogFields, Logger } from './logger.ts';

/** Minimum time between two errors about the same subject. */
const INTERVAL_MS = 60_000;

/** Maximum number of subjects; they are ids of members, of which no configuration has more. */
const MAX_SUBJECTS = 100;

/** Logs errors, but those about one subject only now and then: heartbeats repeat the cause. */
export class LimitedLogger {
  readonly #log: Logger;
  readonly #lastMs = new Map<string, number>();

  constructor(log: Logger) {
    this.#log = log;
  }

  /** Logs an error, unless there was one about `subject` recently. */
  error(subject: string, nowMs: number, fields: LogFields, message: string): void {
    const lastMs = this.#lastMs.get(subject);
    if (lastMs !== undefined && nowMs - lastMs < INTERVAL_MS) return;
    if (this.#lastMs.size >= MAX_SUBJECTS) this.#lastMs.clear();
    this.#lastMs.set(subject, nowMs);
    this.#log.error(fields, message);
  }
}
