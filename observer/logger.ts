import { type DestinationStream, type Logger as PinoLogger, pino } from 'pino';
import { checkObject } from '../internal/checks.ts';
import {
  formatHclogJSON,
  formatHclogLine,
  type LogRecord,
  writesAsHclog,
} from '../internal/log/hclog.ts';
import type { LineOutput } from '../internal/log/line-logger.ts';
import { harmlessOutput, standardError } from '../internal/log/log-output.ts';
import type { LogLevel } from '../internal/log/logger.ts';
import { type Clock, systemClock } from '../internal/time/clock.ts';

/** How {@link newLogger} logs. Every field may be left out. */
export interface LoggerOptions {
  /** The part of the program that logs, such as "raft". Default: none. */
  readonly name?: string;
  /** The lowest level that is written. Default "INFO", as in hclog. */
  readonly level?: LogLevel;
  /**
   * The output. Default: standard error, written before the call returns. If its reader is too
   * slow, the newest lines are kept, the others are dropped and counted, and the program continues.
   */
  readonly output?: LineOutput;
  /** True for hclog's JSON lines (`@level`, `@message`, ...). Default false. */
  readonly json?: boolean;
  /** @internal The clock. Default: the machine's. */
  readonly clock?: Pick<Clock, 'wallTime'>;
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

/**
 * A pino logger that writes hclog's line format, so that tools for the logs of Go nodes work. Lines
 * are written synchronously, so none is lost if the process then crashes.
 */
export function newLogger(options: LoggerOptions = {}): PinoLogger {
  checkObject('options', 'an object', options);
  const { name = '', level = 'INFO', json = false, clock = systemClock } = options;
  const output = options.output === undefined ? standardError() : harmlessOutput(options.output);
  const format = json ? formatHclogJSON : formatHclogLine;
  const logger = pino(
    {
      level: level === 'OFF' ? 'silent' : level.toLowerCase(),
      base: name === '' ? {} : { name },
      timestamp: false,
      // The destination formats the values itself, so pino need not build the JSON text.
      formatters: { log: () => ({}) },
    },
    new RecordDestination(output, format, clock),
  );
  return Object.assign(logger, { [writesAsHclog]: true });
}
