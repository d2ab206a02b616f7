import { utf8 } from '../bytes.ts';
import { formatHclogJSON, formatHclogLine } from './hclog.ts';

/** Writes bytes without waiting, as far as there is room. */
export interface ByteSink {
  /**
   * Returns how many of `bytes` were written, from the front; 0 if there is no room. Does not
   * throw.
   */
  write(bytes: Uint8Array): number;
}

/** Maximum number of characters in the queue. */
const MAX_WAITING_LENGTH = 1024 * 1024;
/** Time until a full sink is tried again: a failed write costs more than a log line. */
const RETRY_MS = 10;

/** The line that replaces dropped lines, in the format of the others. */
function noteOf(droppedCount: number, isJSON: boolean): string {
  const format = isJSON ? formatHclogJSON : formatHclogLine;
  return format({
    time: new Date(),
    level: 'WARN',
    name: 'log',
    message: 'nobody read the log, lines were dropped',
    fields: { dropped: droppedCount },
  });
}

/**
 * Writes log lines to a sink that may block, such as a pipe whose reader hangs. If there is room, a
 * line is written before `write` returns. Otherwise lines wait in limited memory, and the sink is
 * tried again. Dropped lines are replaced by one that gives their number.
 */
export class LineQueue {
  readonly #sink: ByteSink;
  /** The line that is being written; never dropped, as part of it may be out. */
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

  /** Writes as much as there is room for. Returns how much is left, 0 when all is written. */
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
      const note = noteOf(this.#droppedCount, this.#isJSON);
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
