import { type Logger as PinoLogger, pino } from 'pino';
import { assertOptions, checkFunction, checkObject } from '../internal/checks.ts';
import { type LoggerOptions, newPinoLogger } from '../internal/log/default-logger.ts';
import { assertLogLevel } from '../internal/log/logger.ts';
import { assertBoolean, assertString, optional } from '../internal/validators.ts';

export type { LoggerOptions };

const OPTION_NAMES: readonly (keyof LoggerOptions)[] = [
  'name',
  'level',
  'output',
  'json',
  'redact',
  'serializers',
  'base',
  'mixin',
  'msgPrefix',
  'clock',
];

/**
 * Creates a pino logger that writes hclog's line format, so tools that parse the logs of Go nodes
 * keep working. Lines are written synchronously and are not lost if the process crashes.
 * Redaction, serializers and child loggers work as in any pino logger. Go: `hclog.New`.
 *
 * @throws `ERR_INVALID_ARGUMENT` if an option is unknown or has the wrong type
 * @example
 * ```ts
 * import { newLogger } from 'quorate/observer';
 *
 * const output = { write: (line: string) => console.log(line.slice(line.indexOf('[')).trim()) };
 * const logger = newLogger({ name: 'app', redact: ['password'], output });
 * logger.child({ request: 7 }).info({ user: 'ada', password: 'secret' }, 'login');
 * ```
 * ```text
 * [INFO]  app: login: request=7 user=ada password=[Redacted]
 * ```
 */
export function newLogger(options: LoggerOptions = {}): PinoLogger {
  assertOptions('options', options, OPTION_NAMES);
  optional(assertString)('name', options.name);
  optional(assertLogLevel)('level', options.level);
  optional(assertBoolean)('json', options.json);
  optional(assertString)('msgPrefix', options.msgPrefix);
  if (options.mixin !== undefined) checkFunction('mixin', options.mixin);
  if (options.redact !== undefined) checkObject('redact', 'a list of paths', options.redact);
  for (const [key, serializer] of Object.entries(options.serializers ?? {})) {
    checkFunction(`serializers.${key}`, serializer);
  }
  return newPinoLogger(pino, options);
}
