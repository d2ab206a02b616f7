import type { LogFields, Logger } from './logger.ts';

/** The time in which the lines about one subject are limited. */
const INTERVAL_MS = 60_000;

/** Maximum number of subjects that are remembered. */
const MAX_SUBJECTS = 100;

/** The lines about one subject since `startMs`, written or not. */
interface Interval {
  readonly startMs: number;
  lines: number;
}

/**
 * Limits the lines about each subject, because other processes can repeat their cause. The first
 * line of a later minute says in `suppressed` how many were left out.
 */
export class LimitedLogger {
  readonly #log: Logger;
  readonly #maxLines: number;
  readonly #intervals = new Map<string, Interval>();

  /** @param maxLines how many lines about one subject are written in a minute */
  constructor(log: Logger, maxLines = 1) {
    this.#log = log;
    this.#maxLines = maxLines;
  }

  /** Logs an error, unless there were too many about `subject` recently. */
  error(subject: string, nowMs: number, fields: LogFields, message: string): void {
    this.write('error', subject, nowMs, fields, message);
  }

  /** The same at any level. */
  write(
    level: keyof Logger,
    subject: string,
    nowMs: number,
    fields: LogFields,
    message: string,
  ): void {
    const last = this.#intervals.get(subject);
    if (last !== undefined && nowMs - last.startMs < INTERVAL_MS) {
      last.lines += 1;
      if (last.lines <= this.#maxLines) this.#log[level](fields, message);
      return;
    }
    if (last === undefined && this.#intervals.size >= MAX_SUBJECTS) this.#intervals.clear();
    this.#intervals.set(subject, { startMs: nowMs, lines: 1 });
    const suppressed = (last?.lines ?? 0) - this.#maxLines;
    this.#log[level](suppressed > 0 ? { ...fields, suppressed } : fields, message);
  }
}
