import { utf8 } from '../bytes.ts';
import { catchRejection } from '../callbacks.ts';
import { formatHclogJSON, formatHclogLine } from './hclog.ts';

/** A non-blocking byte sink. */
export interface ByteSink {
  /** Returns the number of bytes written, or 0 if the sink is full. Never throws. */
  write(bytes: Uint8Array): number;
}

/** Maximum number of characters in the queue. */
const MAX_WAITING_LENGTH = 1024 * 1024;
/** The delay before retrying a full sink. A failed write costs more than formatting a line. */
const RETRY_MS = 10;

/** Formats the warning that replaces dropped lines, matching the log's format. */
function formatDropWarning(droppedCount: number, isJSON: boolean): string {
  const format = isJSON ? formatHclogJSON : formatHclogLine;
  return format({
    time: new Date(),
    level: 'WARN',
    name: 'log',
    message: 'log output was blocked, lines were dropped',
    fields: { dropped: droppedCount },
  });
}

/**
 * Writes log lines to a sink that may fill up, such as a pipe with a stalled reader. Writes are
 * synchronous while the sink has space. Otherwise lines are held in a bounded buffer and retried;
 * on overflow, the oldest are replaced by a warning with their count.
 *
 * `pino.destination` does not tolerate a stalled reader: it either blocks the event loop, or hangs
 * `process.exit()`, so that a supervisor never restarts a failed node.
 */
export class LineQueue {
  readonly #sink: ByteSink;
  /** The line being written. Never dropped, because part of it may already be in the sink. */
  #current: Uint8Array | undefined;
  #lines: string[] = [];
  #waitingLength = 0;
  #droppedCount = 0;
  #isJSON = false;
  #retryAtMs = 0;
  #isTimerSet = false;

  constructor(sink: ByteSink) {
    this.#sink = sink;
  }

  /** Writes one line, which includes its newline. */
  write(line: string): void {
    this.#isJSON = line.startsWith('{');
    this.#lines.push(line);
    this.#waitingLength += line.length;
    if (performance.now() >= this.#retryAtMs) this.flush();
    while (this.#waitingLength > MAX_WAITING_LENGTH) {
      this.#takeOldest();
      this.#droppedCount += 1;
    }
  }

  /** Writes as much as the sink accepts. Returns the length still buffered, or 0 when done. */
  flush(): number {
    for (;;) {
      this.#current ??= this.#next();
      if (this.#current === undefined) return 0;
      const taken = this.#sink.write(this.#current);
      if (taken < this.#current.length) {
        this.#current = this.#current.subarray(taken);
        this.#retryLater();
        return this.#current.length + this.#waitingLength;
      }
      this.#current = undefined;
    }
  }

  #next(): Uint8Array | undefined {
    if (this.#droppedCount > 0) {
      const note = formatDropWarning(this.#droppedCount, this.#isJSON);
      this.#droppedCount = 0;
      return utf8(note);
    }
    const line = this.#takeOldest();
    return line === undefined ? undefined : utf8(line);
  }

  #takeOldest(): string | undefined {
    const line = this.#lines.shift();
    this.#waitingLength -= line?.length ?? 0;
    return line;
  }

  #retryLater(): void {
    this.#retryAtMs = performance.now() + RETRY_MS;
    if (this.#isTimerSet) return;
    this.#isTimerSet = true;
    const timer = setTimeout(() => {
      this.#isTimerSet = false;
      this.flush();
    }, RETRY_MS);
    // Unwritten log lines must not keep a process alive.
    timer.unref();
  }
}

/** A destination for formatted, newline-terminated log lines, such as a Node `Writable`. */
export interface LineOutput {
  /** Writes one line; the result is ignored. */
  write(line: string): unknown;
}

/** The subset of `node:fs` used here. */
interface NodeFileCalls {
  readonly constants: Record<'O_WRONLY' | 'O_NONBLOCK' | 'O_NOCTTY', number>;
  fstatSync(fd: number): { isFile(): boolean };
  openSync(path: string, flags: number): number;
  writeSync(fd: number, bytes: Uint8Array): number;
}

/** How long an exiting process waits for a slow log reader to make progress. */
const EXIT_FLUSH_TIMEOUT_MS = 500;
const EXIT_FLUSH_POLL_MS = 5;

const DISCARD_SINK: ByteSink = { write: (bytes) => bytes.length };

/**
 * Returns a non-blocking descriptor for the same target as `fd`. Opens a pipe or terminal again, so
 * that `fd` is unchanged for other processes that share it. Where that is impossible (sockets,
 * systems without /proc), Node makes `fd` itself non-blocking, as it does for the console.
 */
function openWithoutBlocking(fs: NodeFileCalls, fd: 1 | 2): number {
  if (fs.fstatSync(fd).isFile()) return fd;
  const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = fs.constants;
  try {
    return fs.openSync(`/proc/self/fd/${fd}`, O_WRONLY | O_NONBLOCK | O_NOCTTY);
  } catch {
    Reflect.get(process, fd === 1 ? 'stdout' : 'stderr'); // Node creates it on first access.
    return fd;
  }
}

function newDescriptorSink(fs: NodeFileCalls, fd: 1 | 2): ByteSink {
  let nonBlockingFd: number;
  try {
    nonBlockingFd = openWithoutBlocking(fs, fd);
  } catch {
    return DISCARD_SINK; // The process was started without this descriptor.
  }
  return {
    write(bytes) {
      try {
        return fs.writeSync(nonBlockingFd, bytes);
      } catch {
        return 0; // Full pipe, full disk or no reader: all may be temporary.
      }
    },
  };
}

/** Gives an active reader time to read the last lines. */
function flushAtExit(queue: LineQueue): void {
  const sleeper = new Int32Array(new SharedArrayBuffer(4));
  let left = Number.POSITIVE_INFINITY;
  let deadlineMs = 0;
  for (let now = queue.flush(); now > 0; now = queue.flush()) {
    if (now < left) deadlineMs = performance.now() + EXIT_FLUSH_TIMEOUT_MS;
    else if (performance.now() > deadlineMs) return;
    left = now;
    Atomics.wait(sleeper, 0, 0, EXIT_FLUSH_POLL_MS);
  }
}

/** Uses the console method that matches the level, so that browser log filters work. */
function writeToConsole(line: string): void {
  const level = /^\S+ \[(\w+)\]/.exec(line)?.[1];
  const text = line.trimEnd();
  if (level === 'TRACE' || level === 'DEBUG') console.debug(text);
  else if (level === 'INFO') console.info(text);
  else if (level === 'WARN') console.warn(text);
  else console.error(text);
}

function newDescriptorOutput(fd: 1 | 2): LineOutput {
  // Not a static import, because loggers also run in browsers.
  const fs = globalThis.process?.getBuiltinModule?.('node:fs');
  if (fs === undefined) return { write: writeToConsole };
  const queue = new LineQueue(newDescriptorSink(fs, fd));
  process.on('exit', () => flushAtExit(queue));
  return queue;
}

const descriptorOutputs = new Map<1 | 2, LineOutput>();

function descriptorOutput(fd: 1 | 2): LineOutput {
  const output = descriptorOutputs.get(fd) ?? newDescriptorOutput(fd);
  descriptorOutputs.set(fd, output);
  return output;
}

/**
 * Returns the log output for standard error, or the console outside Node. Writes are synchronous
 * while the reader keeps up. A blocked reader, closed pipe or full disk never stops the process or
 * causes unbounded memory use; see {@link LineQueue}.
 */
export function standardError(): LineOutput {
  return descriptorOutput(2);
}

/** The parts of a Node `Writable` used here. */
interface Stream extends LineOutput {
  readonly writable: boolean;
  readonly writableNeedDrain: boolean;
  on(event: 'error', listener: (error: Error) => void): unknown;
}

function isStream(output: LineOutput): output is Stream {
  return 'writableNeedDrain' in output && 'on' in output && typeof output.on === 'function';
}

function reportOutputFailure(reason: string): void {
  standardError().write(`log output failed, falling back to stderr: ${reason}\n`);
}

function newStreamOutput(stream: Stream): LineOutput {
  stream.on('error', ({ message }) => reportOutputFailure(message));
  const decoder = new TextDecoder();
  return new LineQueue({
    write(bytes) {
      if (stream.writable && stream.writableNeedDrain) return 0;
      (stream.writable ? stream : standardError()).write(decoder.decode(bytes));
      return bytes.length;
    },
  });
}

const streamOutputs = new WeakMap<Stream, LineOutput>();

/**
 * Wraps a user-supplied output so that it cannot disrupt the node: buffering is bounded if a stream
 * is not read, and lines go to standard error if it fails.
 */
export function nonBlockingOutput(output: LineOutput): LineOutput {
  if (!isStream(output)) {
    return {
      write: (line) => catchRejection(output.write(line), () => standardError().write(line)),
    };
  }
  const fd = 'fd' in output ? output.fd : undefined;
  if (fd === 1 || fd === 2) return descriptorOutput(fd);
  const known = streamOutputs.get(output) ?? newStreamOutput(output);
  streamOutputs.set(output, known);
  return known;
}
