import { type Logger as PinoLogger, pino } from 'pino';
import { assertOptions } from '../internal/checks.ts';
import { type LoggerOptions, newPinoLogger } from '../internal/log/default-logger.ts';
import { assertBoolean, assertString, optional } from '../internal/validators.ts';

export type { LoggerOptions };

/**
 * Creates a pino logger that writes hclog's line format, so tools that parse the logs of Go nodes
 * keep working. Lines are written synchronously and are not lost if the process crashes.
 */
export function newLogger(options: LoggerOptions = {}): PinoLogger {
  assertOptions('options', options, ['name', 'level', 'output', 'json', 'clock']);
  optional(assertString)('name', options.name);
  optional(assertBoolean)('json', options.json);
  return newPinoLogger(pino, options);
}
