import type { Clock } from '../time/clock.ts';
import type { LogFields, Logger } from './logger.ts';

/** The rate limit window. */
const INTERVAL_MS = 60_000;

/** Peers can invent subjects, so beyond this many, new ones are rate-limited by message text. */
const MAX_SUBJECTS = 100;

/** Lines per minute for each message: enough to identify the failing members. */
const MAX_LINES = 20;

/** Counts a subject's lines since `startMs`, including suppressed ones. */
interface Interval {
  readonly startMs: number;
  lines: number;
}

/**
 * Rate-limits log lines per subject, because remote processes can trigger them repeatedly. The
 * first line of the next window reports the number dropped in its `suppressed` field.
 */
export class RateLimitedLogger {
  readonly #logger: Logger;
  readonly #maxLines: number;
  readonly #intervals = new Map<string, Interval>();

  /** @param maxLines the maximum lines per subject per minute */
  constructor(logger: Logger, maxLines = 1) {
    this.#logger = logger;
    this.#maxLines = maxLines;
  }

  /** Logs an error, unless `subject` has exceeded its rate limit. */
  error(subject: string, nowMs: number, fields: LogFields, message: string): void {
    this.write('error', subject, nowMs, fields, message);
  }

  /** Logs at the given level, unless `subject` has exceeded its rate limit. */
  write(
    level: keyof Logger,
    subject: string,
    nowMs: number,
    fields: LogFields,
    message: string,
  ): void {
    const key = this.#canTrack(subject, nowMs) ? subject : message;
    const last = this.#intervals.get(key);
    if (last !== undefined && nowMs - last.startMs < INTERVAL_MS) {
      last.lines += 1;
      if (last.lines <= this.#maxLines) this.#logger[level](fields, message);
      return;
    }
    this.#intervals.set(key, { startMs: nowMs, lines: 1 });
    const suppressed = (last?.lines ?? 0) - this.#maxLines;
    this.#logger[level](suppressed > 0 ? { ...fields, suppressed } : fields, message);
  }

  #canTrack(subject: string, nowMs: number): boolean {
    const intervals = this.#intervals;
    if (intervals.has(subject) || intervals.size < MAX_SUBJECTS) return true;
    for (const [key, { startMs }] of intervals) {
      // Keep entries for one extra window, so that the next line can report the suppressed count.
      if (nowMs - startMs >= 2 * INTERVAL_MS) intervals.delete(key);
    }
    return intervals.size < MAX_SUBJECTS;
  }
}

/**
 * Rate-limits every level, for network listeners where untrusted clients can trigger any line.
 * Lines are grouped by message and error code, neither of which a client controls.
 *
 * @param maxWarnings the maximum warnings or errors per group per minute
 */
export function rateLimitLogs(
  logger: Logger,
  clock: Pick<Clock, 'monotonicMs'>,
  maxWarnings = MAX_LINES,
): Logger {
  const infos = new RateLimitedLogger(logger, MAX_LINES);
  const warnings = new RateLimitedLogger(logger, maxWarnings);
  const writer =
    (level: keyof Logger, log: RateLimitedLogger) => (fields: LogFields, message: string) => {
      const { code }: { readonly code?: unknown } = Object(fields['error']);
      const kind = typeof code === 'string' ? `${message} ${code}` : message;
      log.write(level, kind, clock.monotonicMs(), fields, message);
    };
  return {
    trace: writer('trace', infos),
    debug: writer('debug', infos),
    info: writer('info', infos),
    warn: writer('warn', warnings),
    error: writer('error', warnings),
  };
}
