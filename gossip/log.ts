import { LimitedLogger } from '../internal/log/limited-logger.ts';
import type { LogFields, Logger } from '../internal/log/logger.ts';
import type { Clock } from '../internal/time/clock.ts';

/** Lines a minute of each kind below a warning: these name the members that fail. */
const MAX_INFO_LINES = 20;

/**
 * Limits the lines of each kind, because strangers can cause all of them. The kind of a line is its
 * message and its `code`, which no stranger chooses.
 */
export function limitLines(logger: Logger, clock: Pick<Clock, 'monotonicMs'>): Logger {
  const infos = new LimitedLogger(logger, MAX_INFO_LINES);
  const warnings = new LimitedLogger(logger);
  const writer =
    (level: keyof Logger, log: LimitedLogger) => (fields: LogFields, message: string) =>
      log.write(level, `${message} ${fields['code']}`, clock.monotonicMs(), fields, message);
  return {
    trace: writer('trace', infos),
    debug: writer('debug', infos),
    info: writer('info', infos),
    warn: writer('warn', warnings),
    error: writer('error', warnings),
  };
}
