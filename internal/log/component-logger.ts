import { catchRejection } from '../callbacks.ts';
import { previewText } from '../text.ts';
import type { Clock } from '../time/clock.ts';
import { hasMethod, isError } from '../type-guards.ts';
import { newDefaultLogger, newLineLogger } from './default-logger.ts';
import { writesAsHclog } from './hclog.ts';
import { standardError } from './log-output.ts';
import { boundKeys, type LogFields, type Logger, unusedKey } from './logger.ts';
import { rateLimitLogs } from './rate-limit.ts';

/** A component, such as a transport or store, that receives the node's logger at startup. */
export interface WithLogger {
  /** Switches to `logger`, unless the component was created with its own logger. */
  useLogger(logger: Logger): void;
}

/** True if the component can use the node's logger. */
export function supportsLogger(part: unknown): part is WithLogger {
  return hasMethod(part, 'useLogger');
}

/** Maximum length of a message or string field. */
const MAX_TEXT_LENGTH = 1000;

function sanitizeString(text: string): string {
  return previewText(
    text.slice(0, MAX_TEXT_LENGTH + 1).replaceAll(/[\n\t]/g, ' '),
    MAX_TEXT_LENGTH,
  );
}

/** Stands in for an error whose message had to be sanitized. */
class SanitizedError extends Error {
  readonly original: Error;

  constructor(message: string, original: Error) {
    super(message);
    this.original = original;
  }
}

/** Truncates a string or error and strips control characters: it may contain untrusted input. */
function sanitizeField(key: string, value: unknown): unknown {
  if (key === 'stack') return value; // Needed intact to locate errors in user code.
  if (value instanceof SanitizedError) return value;
  const text = isError(value) ? value.message : value;
  if (typeof text !== 'string') return value;
  const short = sanitizeString(text);
  if (short === text) return value;
  return isError(value) ? new SanitizedError(short, value) : short;
}

/** Field names that pino and bunyan use themselves. */
const RESERVED_KEYS = ['hostname', 'level', 'msg', 'name', 'pid', 'time', 'v'];

/**
 * Converts fields for third-party loggers. Errors become strings, as in Go, and the error object is
 * added as `err`. Reserved keys such as `time`, and keys that `logger` has bound, get a `raft-`
 * prefix.
 */
function toPortableFields(fields: LogFields, logger: Logger): LogFields {
  const taken = [...RESERVED_KEYS, ...boundKeys(logger)];
  const entries = Object.entries(fields);
  if (!entries.some(([key, value]) => taken.includes(key) || isError(value))) return fields;
  const converted = entries.map(([key, value]) => [
    unusedKey(key, taken),
    isError(value) ? value.message : value,
  ]);
  const error = [fields['err'], fields['error']].find(isError);
  if (error !== undefined) {
    converted.push([
      unusedKey('err', taken),
      error instanceof SanitizedError ? error.original : error,
    ]);
  }
  return Object.fromEntries(converted);
}

/** Returns a logger that passes the lines of every level to `write`. */
function loggerFrom(
  write: (level: keyof Logger, fields: LogFields, message: string) => void,
): Logger {
  return {
    trace: (fields, message) => write('trace', fields, message),
    debug: (fields, message) => write('debug', fields, message),
    info: (fields, message) => write('info', fields, message),
    warn: (fields, message) => write('warn', fields, message),
    error: (fields, message) => write('error', fields, message),
  };
}

/**
 * A component's logger. Writes to the user's logger, or by default to standard error in hclog
 * format. If the user's logger throws, the line goes to standard error. Long strings are truncated.
 */
export class ComponentLogger implements Logger, WithLogger {
  readonly trace = this.#at('trace');
  readonly debug = this.#at('debug');
  readonly info = this.#at('info');
  readonly warn = this.#at('warn');
  readonly error = this.#at('error');
  readonly #fallback: Logger;
  readonly #hasOwnLogger: boolean;
  #logger: Logger;
  /** Receives each sanitized line, and passes it through the filters to `#logger`. */
  #filtered = loggerFrom((level, fields, message) => this.#deliver(level, fields, message));

  /**
   * @param name the prefix for lines written to standard error
   * @param logger the user's logger, if any
   */
  constructor(name: string, logger: Logger | null | undefined) {
    this.#fallback = newLineLogger(name, standardError());
    this.#hasOwnLogger = logger !== null && logger !== undefined;
    this.#logger = logger ?? newDefaultLogger(name);
  }

  useLogger(logger: Logger): void {
    if (!this.#hasOwnLogger) this.#logger = logger;
  }

  /** Adds a filter, which sees each line before the filters that were added earlier. */
  filter(filter: (logger: Logger) => Logger): void {
    this.#filtered = filter(this.#filtered);
  }

  #at(level: keyof Logger) {
    return (fields: LogFields, message: string): void => this.#write(level, fields, message);
  }

  #write(level: keyof Logger, given: LogFields, text: string): void {
    const entries = Object.entries(given).map(([key, value]) => [key, sanitizeField(key, value)]);
    const fields: LogFields = Object.fromEntries(entries);
    const message = sanitizeString(text);
    try {
      this.#filtered[level](fields, message);
    } catch (thrown) {
      this.#writeFallback(level, fields, message, thrown);
    }
  }

  #deliver(level: keyof Logger, fields: LogFields, message: string): void {
    const failed = (thrown: unknown): void => this.#writeFallback(level, fields, message, thrown);
    try {
      const shown = writesAsHclog in this.#logger ? fields : toPortableFields(fields, this.#logger);
      catchRejection(this.#logger[level](shown, message), failed);
    } catch (thrown) {
      failed(thrown);
    }
  }

  #writeFallback(level: keyof Logger, fields: LogFields, message: string, thrown: unknown): void {
    this.#fallback[level]({ ...fields, 'logger-error': String(thrown) }, message);
  }
}

/**
 * Returns the logger of a Raft node, which writes to `output`. Warnings and errors are
 * rate-limited, because incoming requests can trigger them.
 */
export function newNodeLogger(output: Logger, clock: Pick<Clock, 'monotonicMs'>): Logger {
  const logger = new ComponentLogger('raft', output);
  logger.filter((next) => {
    const limited = rateLimitLogs(next, clock);
    return loggerFrom((level, fields, message) => {
      const isLimited = level === 'warn' || level === 'error';
      (isLimited ? limited : next)[level](fields, message);
    });
  });
  return logger;
}
