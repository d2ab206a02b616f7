import { requireSync } from '../callbacks.ts';
import { checkObject } from '../checks.ts';
import { hasMethod } from '../type-guards.ts';
import { oneOf, type Validator } from '../validators.ts';
import { writesAsHclog } from './hclog.ts';

/** The fields of a log line, in the order in which they are printed. */
export type LogFields = Readonly<Record<string, unknown>>;

/**
 * A structured logger; any pino logger satisfies this interface. The node only writes to it, so
 * logging cannot affect consensus. A line that reports an error has the error's message in `error`,
 * as in Go, and the error object in `err`, where pino expects it. Go: `hclog.Logger`.
 */
export interface Logger {
  /** Logs step-by-step detail. */
  trace(fields: LogFields, message: string): void;
  /** Logs diagnostic detail. */
  debug(fields: LogFields, message: string): void;
  /** Logs a normal event. */
  info(fields: LogFields, message: string): void;
  /** Logs a problem that may be transient. */
  warn(fields: LogFields, message: string): void;
  /** Logs a failure. */
  error(fields: LogFields, message: string): void;
}

/** The names of the log levels in hclog, lowest first. */
export const logLevels: readonly LogLevel[] = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'OFF'];

/** Names of the log levels in hclog. Options that take a level also accept lower case. */
export type LogLevel = 'TRACE' | 'DEBUG' | 'INFO' | 'WARN' | 'ERROR' | 'OFF';

/** Validates a {@link LogLevel}. As in hclog, case is ignored. */
export const assertLogLevel: Validator<unknown> = (name, value) =>
  oneOf(...logLevels)(name, typeof value === 'string' ? value.toUpperCase() : value);

const methods = ['trace', 'debug', 'info', 'warn', 'error'] as const;

/** True if `value` has the five {@link Logger} methods. */
export function isLoggerLike(value: unknown): value is Logger {
  return methods.every((method) => hasMethod(value, method));
}

/** The keys that a pino logger adds to every line. pino does not deduplicate them. */
export function boundKeys(logger: Logger): string[] {
  if (!('bindings' in logger) || typeof logger.bindings !== 'function') return [];
  return Object.keys(requireSync('logger.bindings', logger.bindings()) ?? {});
}

/** Prefixes `key` with "raft-" until it differs from every key in `taken`. */
export function unusedKey(key: string, taken: readonly string[]): string {
  return taken.includes(key) ? unusedKey(`raft-${key}`, taken) : key;
}

/**
 * Returns a child logger with the given name, such as "raft-net". A logger without a `child` method
 * is returned unchanged. A pino JSON logger that already has a name keeps it and gets the new name
 * as `module`.
 */
export function named<L extends Logger>(logger: L, name: string): Logger {
  checkObject('logger', 'a logger', logger);
  if (!('child' in logger) || typeof logger.child !== 'function') return logger;
  const taken = writesAsHclog in logger ? [] : boundKeys(logger);
  const key = taken.includes('name') ? unusedKey('module', taken) : 'name';
  const child: unknown = requireSync('logger.child', logger.child({ [key]: name }));
  return isLoggerLike(child) ? child : logger;
}

/** A logger that writes nothing. */
export const silentLogger: Logger = Object.freeze({
  trace() {},
  debug() {},
  info() {},
  warn() {},
  error() {},
});
