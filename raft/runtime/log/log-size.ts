import { NODE_LIMITS, type NodeLimits } from '../shared/node-limits.ts';

/** The cumulative log size at one index. A mark is recorded about every `logMarkBytes`. */
interface Mark {
  readonly index: number;
  /** Bytes of all entries up to `index` that were appended since the process started. */
  readonly bytes: number;
}

/**
 * Measures the size of the newest entries, within about 1 MiB, so that a leader can limit the
 * entries it keeps for followers. Entries from before the process started count as 0.
 */
export class LogSize {
  #marks: Mark[] = [];
  #bytes = 0;
  readonly #limits: NodeLimits;

  constructor(limits = NODE_LIMITS) {
    this.#limits = limits;
  }

  /** Bytes of all entries that were appended since the process started. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Records that entries `first` to `last` were appended, replacing any at those indexes. */
  append(first: number, last: number, bytes: number): void {
    let newest = this.#marks.at(-1);
    while (newest !== undefined && newest.index >= first) {
      this.#marks.pop();
      newest = this.#marks.at(-1);
    }
    this.#bytes += bytes;
    if (this.#bytes - (newest?.bytes ?? 0) >= this.#limits.logMarkBytes) {
      this.#marks.push({ index: last, bytes: this.#bytes });
    }
  }

  /**
   * Returns the first index of the longest log suffix that fits in `snapshotBytes` or
   * `retainableBytes`, whichever is larger.
   */
  retainableFrom(snapshotBytes: number): number {
    const maxBytes = Math.max(snapshotBytes, this.#limits.retainableBytes);
    const tooOld = this.#marks.findLastIndex(({ bytes }) => this.#bytes - bytes > maxBytes);
    const mark = this.#marks[tooOld];
    // Drop older marks: their entries are about to be compacted.
    if (tooOld > 0) this.#marks = this.#marks.slice(tooOld);
    if (mark === undefined) return 1;
    return mark.index + 1;
  }
}
