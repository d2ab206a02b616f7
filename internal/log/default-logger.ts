import { loadPino, type Pino, type PinoLogger, type PinoOptions } from '#pino';
import { type Clock, systemClock } from '../time/clock.ts';
import { isBytes, isError, isPlainObject } from '../type-guards.ts';
import { formatHclogJSON, formatHclogLine, type LogRecord, writesAsHclog } from './hclog.ts';
import { type LineOutput, nonBlockingOutput, standardError } from './log-output.ts';
import { type LogFields, type Logger, type LogLevel, logLevels } from './logger.ts';

/**
 * A minimal logger in hclog's text format, for browsers and test clusters, and as the fallback when
 * another logger throws.
 *
 * @param name the component name, such as "raft-net", which prefixes each message
 * @param output default: standard error, or the console in a browser
 * @param lowest the minimum level to write (case-insensitive)
 */
export function newLineLogger(
  name: string,
  output: LineOutput = standardError(),
  lowest: LogLevel | Lowercase<LogLevel> = 'INFO',
): Logger {
  const lines = nonBlockingOutput(output);
  const levels: readonly string[] = logLevels;
  const isWritten = (level: string) =>
    levels.indexOf(level) >= levels.indexOf(lowest.toUpperCase());
  const at = (level: LogRecord['level']) => {
    if (!isWritten(level)) return () => {};
    return (fields: LogFields, message: string) => {
      lines.write(formatHclogLine({ time: new Date(), level, name, message, fields }));
    };
  };
  const logger = {
    [writesAsHclog]: true,
    child: (bindings: { readonly name: string }) => newLineLogger(bindings.name, output, lowest),
    trace: at('TRACE'),
    debug: at('DEBUG'),
    info: at('INFO'),
    warn: at('WARN'),
    error: at('ERROR'),
  };
  return logger;
}

const levelFloors = [
  [50, 'ERROR'],
  [40, 'WARN'],
  [30, 'INFO'],
  [20, 'DEBUG'],
] as const;

function levelNameOf(level: number): LogRecord['level'] {
  return levelFloors.find(([floor]) => level >= floor)?.[1] ?? 'TRACE';
}

/** pino nests a line's fields under this key, so that they cannot replace its name or level. */
const FIELDS_KEY = '@fields';

/** Marks an error in pino's output. It remains an object there, so `err.message` can be redacted. */
const ERROR_KEY = '@error';

/** pino's documented key for the serializers that apply to a logger. */
const pinoSerializers = Symbol.for('pino.serializers');

/** Replaces a value that JSON would lose or distort with one that hclog prints the same way. */
function toSerializable(value: unknown, isJSON: boolean): unknown {
  if (isError(value)) return { [ERROR_KEY]: true, message: value.message };
  if (isBytes(value)) return isJSON ? value.toBase64() : Array.from(value);
  if (typeof value === 'bigint') return String(value);
  if (isJSON) return value;
  return typeof value === 'number' && !Number.isFinite(value) ? String(value) : (value ?? null);
}

/** Converts each field, except those that one of the logger's serializers expects unchanged. */
function toSerializableFields(logger: PinoLogger, fields: LogFields, isJSON: boolean): LogFields {
  const serializers: object = Reflect.get(logger, pinoSerializers);
  const entries = Object.entries(fields).map(([key, value]) => [
    key,
    Object.hasOwn(serializers, key) ? value : toSerializable(value, isJSON),
  ]);
  return Object.fromEntries(entries);
}

/**
 * Parses a line of pino's output, to which serializers and redaction have been applied. Formatting
 * the logged values directly would be faster, but would bypass both.
 */
function parsePinoLine(line: string, time: Date): LogRecord {
  const parsed: Record<string, unknown> = JSON.parse(line);
  const { level, name = '', msg = '', [FIELDS_KEY]: fields, ...bindings } = parsed;
  const entries = Object.entries({ ...bindings, ...Object(fields) }).map(([key, value]) => [
    key,
    isPlainObject(value) && ERROR_KEY in value ? value['message'] : value,
  ]);
  return {
    time,
    level: levelNameOf(Number(level)),
    name: String(name),
    message: typeof msg === 'string' ? msg : JSON.stringify(msg),
    fields: Object.fromEntries(entries),
  };
}

/** Options for `newLogger`. All are optional. */
export interface LoggerOptions {
  /** The component name that prefixes each message, such as "raft". Default: none. */
  readonly name?: string;
  /** The minimum level to write. Default: "INFO", as in hclog. */
  readonly level?: LogLevel | Lowercase<LogLevel>;
  /**
   * Where to write log lines. Default: standard error, written synchronously. If the reader is too
   * slow, the oldest buffered lines are dropped and counted rather than blocking the process.
   */
  readonly output?: LineOutput;
  /** Whether to use hclog's JSON format (`@level`, `@message`, ...). Default: false. */
  readonly json?: boolean;
  /** Paths of the fields to censor, such as `['password', '*.token']`, as in pino. Default: none. */
  readonly redact?: PinoOptions['redact'];
  /**
   * Functions that convert the field of the same name before it is written, as in pino. By default,
   * an error is written as its message.
   */
  readonly serializers?: PinoOptions['serializers'];
  /** Fields to add to every line, as in pino. Default: none. */
  readonly base?: PinoOptions['base'];
  /** Returns fields to add to the line that is being written, as in pino. Default: none. */
  readonly mixin?: PinoOptions['mixin'];
  /** Text to put before every message, as in pino. Default: none. */
  readonly msgPrefix?: string;
  /** @internal The source of timestamps. Default: the system clock. */
  readonly clock?: Pick<Clock, 'wallTime'>;
}

/** Creates a pino logger whose output is reformatted as hclog's and written without blocking. */
export function newPinoLogger(pino: Pino, options: LoggerOptions): PinoLogger {
  const { name = '', level = 'INFO', json = false, clock = systemClock } = options;
  const output = options.output === undefined ? standardError() : nonBlockingOutput(options.output);
  const format = json ? formatHclogJSON : formatHclogLine;
  const { redact, serializers, base, mixin, msgPrefix } = options;
  const logger = pino(
    {
      ...(redact && { redact }),
      ...(mixin && { mixin }),
      ...(msgPrefix && { msgPrefix }),
      level: level.toUpperCase() === 'OFF' ? 'silent' : level.toLowerCase(),
      base: { ...base, ...(name !== '' && { name }) },
      serializers: { err: (value) => toSerializable(value, json), ...serializers },
      timestamp: false,
      nestedKey: FIELDS_KEY,
      hooks: {
        logMethod(args, write) {
          const [first, ...rest] = args;
          const fields = isPlainObject(first) ? toSerializableFields(this, first, json) : first;
          Reflect.apply(write, this, [fields, ...rest]);
        },
      },
    },
    { write: (line) => void output.write(format(parsePinoLine(line, clock.wallTime()))) },
  );
  return Object.assign(logger, { [writesAsHclog]: true });
}

/**
 * The logger used when the caller passes none: pino on Node.js, a minimal logger elsewhere. Both
 * write hclog's text format.
 *
 * @param name the component that logs, such as "raft-net"
 * @param output default: standard error, or the console in a browser
 * @param level the lowest level that is written, in upper or lower case. Default: "INFO"
 */
export function newDefaultLogger(
  name: string,
  output?: LineOutput,
  level?: LogLevel | Lowercase<LogLevel>,
): Logger {
  const pino = loadPino();
  if (pino === undefined) return newLineLogger(name, output, level);
  return newPinoLogger(pino, { name, ...(output && { output }), ...(level && { level }) });
}
