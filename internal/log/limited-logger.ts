import type { Clock } from '../time/clock.ts';
import { writesAsHclog } from './hclog.ts';
import type { LogFields, Logger } from './logger.ts';

/** The time in which the lines about one subject are limited. */
const INTERVAL_MS = 60_000;

/** Above so many subjects, new ones are counted by their message: others can invent subjects. */
const MAX_SUBJECTS = 100;

/** Lines a minute of each kind: enough to name the members that fail. */
const MAX_LINES = 20;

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
    const key = this.#hasRoomFor(subject, nowMs) ? subject : message;
    const last = this.#intervals.get(key);
    if (last !== undefined && nowMs - last.startMs < INTERVAL_MS) {
      last.lines += 1;
      if (last.lines <= this.#maxLines) this.#log[level](fields, message);
      return;
    }
    this.#intervals.set(key, { startMs: nowMs, lines: 1 });
    const suppressed = (last?.lines ?? 0) - this.#maxLines;
    this.#log[level](suppressed > 0 ? { ...fields, suppressed } : fields, message);
  }

  #hasRoomFor(subject: string, nowMs: number): boolean {
    const intervals = this.#intervals;
    if (intervals.has(subject) || intervals.size < MAX_SUBJECTS) return true;
    for (const [key, { startMs }] of intervals) {
      // A minute longer than it limits lines, so that the next line can still give the count.
      if (nowMs - startMs >= 2 * INTERVAL_MS) intervals.delete(key);
    }
    return intervals.size < MAX_SUBJECTS;
  }
}

/**
 * The logger for a port, where strangers can cause every line. It limits the lines of each kind: the
 * message and the code of its error, which no stranger chooses.
 *
 * @param maxWarnings how many warnings or errors of one kind are written in a minute
 */
export function limitLines(
  logger: Logger,
  clock: Pick<Clock, 'monotonicMs'>,
  maxWarnings = MAX_LINES,
): Logger {
  const infos = new LimitedLogger(logger, MAX_LINES);
  const warnings = new LimitedLogger(logger, maxWarnings);
  const writer =
    (level: keyof Logger, log: LimitedLogger) => (fields: LogFields, message: string) => {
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

/**
 * The logger for a node: it limits only warnings and errors, which requests can cause.
 *
 * @param logger converts the fields itself
 */
export function limitProblems(logger: Logger, clock: Pick<Clock, 'monotonicMs'>): Logger {
  const { warn, error } = limitLines(logger, clock);
  const lines: Logger = {
    trace: (fields, message) => logger.trace(fields, message),
    debug: (fields, message) => logger.debug(fields, message),
    info: (fields, message) => logger.info(fields, message),
    warn,
    error,
  };
  return Object.assign(lines, { [writesAsHclog]: true });
}
