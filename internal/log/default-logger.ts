import { type DestinationStream, loadPino, type Pino, type PinoLogger } from '#pino';
import { type Clock, systemClock } from '../time/clock.ts';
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
  lowest: LogLevel = 'INFO',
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

/** With this key, pino gives the destination the logged values, not only their JSON. */
const pinoMetadata = Symbol.for('pino.metadata');

const levelFloors = [
  [50, 'ERROR'],
  [40, 'WARN'],
  [30, 'INFO'],
  [20, 'DEBUG'],
] as const;

function levelNameOf(level: number): LogRecord['level'] {
  return levelFloors.find(([floor]) => level >= floor)?.[1] ?? 'TRACE';
}

/** A pino destination that formats the logged values as hclog lines. */
class RecordDestination implements DestinationStream {
  readonly [pinoMetadata] = true;
  lastLevel = 0;
  lastObj: Readonly<Record<string, unknown>> = {};
  lastMsg: string | undefined;
  lastLogger: PinoLogger | undefined;
  readonly #output: LineOutput;
  readonly #format: (record: LogRecord) => string;
  readonly #clock: Pick<Clock, 'wallTime'>;

  constructor(
    output: LineOutput,
    format: (record: LogRecord) => string,
    clock: Pick<Clock, 'wallTime'>,
  ) {
    this.#output = output;
    this.#format = format;
    this.#clock = clock;
  }

  write(): void {
    const { name = '', ...bindings } = this.lastLogger?.bindings() ?? {};
    const record: LogRecord = {
      time: this.#clock.wallTime(),
      level: levelNameOf(this.lastLevel),
      name: String(name),
      message: this.lastMsg ?? '',
      fields: { ...bindings, ...this.lastObj },
    };
    this.#output.write(this.#format(record));
  }
}

/** Options for `newLogger`. All are optional. */
export interface LoggerOptions {
  /** The component name that prefixes each message, such as "raft". Default: none. */
  readonly name?: string;
  /** The minimum level to write. Default: "INFO", as in hclog. */
  readonly level?: LogLevel;
  /**
   * Where to write log lines. Default: standard error, written synchronously. If the reader is too
   * slow, the oldest buffered lines are dropped and counted rather than blocking the process.
   */
  readonly output?: LineOutput;
  /** Whether to use hclog's JSON format (`@level`, `@message`, ...). Default: false. */
  readonly json?: boolean;
  /** @internal The source of timestamps. Default: the system clock. */
  readonly clock?: Pick<Clock, 'wallTime'>;
}

/** Creates a pino logger that writes hclog's format to an output that cannot block. */
export function newPinoLogger(pino: Pino, options: LoggerOptions): PinoLogger {
  const { name = '', level = 'INFO', json = false, clock = systemClock } = options;
  const output = options.output === undefined ? standardError() : nonBlockingOutput(options.output);
  const format = json ? formatHclogJSON : formatHclogLine;
  const logger = pino(
    {
      level: level.toUpperCase() === 'OFF' ? 'silent' : level.toLowerCase(),
      base: name === '' ? {} : { name },
      timestamp: false,
      // The destination formats the values itself, so pino need not build the JSON text.
      formatters: { log: () => ({}) },
    },
    new RecordDestination(output, format, clock),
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
export function newDefaultLogger(name: string, output?: LineOutput, level?: LogLevel): Logger {
  const pino = loadPino();
  if (pino === undefined) return newLineLogger(name, output, level);
  return newPinoLogger(pino, { name, ...(output && { output }), ...(level && { level }) });
}
