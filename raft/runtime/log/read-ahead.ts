import { isPromiseLike } from '../../../internal/type-guards.ts';
import type { Log } from '../../ports/log.ts';
import type { NodeLimits } from '../shared/node-limits.ts';
import { type Entries, takeEntries } from './entries.ts';

const NONE: readonly Log[] = [];

/**
 * Prefetches old entries from the store. Lagging followers and the FSM consume entries in small
 * batches, so one store read can serve many batches.
 */
export class ReadAhead {
  readonly #entries: Entries;
  readonly #maxEntries: number;
  #logs = NONE;
  #next = 0;
  #ownsLogs = false;
  readonly #ownBatches = new WeakSet<readonly Log[]>();

  constructor(entries: Entries, { readAheadEntries }: Pick<NodeLimits, 'readAheadEntries'>) {
    this.#entries = entries;
    this.#maxEntries = readAheadEntries;
  }

  /**
   * Like {@link Entries.read}, but also prefetches entries up to `end`. The entries must not change
   * afterward: either they are committed, or this node is the leader.
   */
  read(first: number, last: number, end: number, maxBytes: number): Log[] | Promise<Log[]> {
    const recent = this.#entries.recent(first, last, maxBytes);
    if (recent !== undefined) {
      this.#logs = NONE; // Drop prefetched entries, which a restore may have skipped.
      return recent;
    }
    const count = last - first + 1;
    if (this.#logs[this.#next]?.index === first) return this.#take(count, maxBytes);
    const maxLast = Math.max(last, first + this.#maxEntries - 1);
    let lastRead = this.#entries.readsRanges ? Math.max(last, end) : last;
    if (lastRead > maxLast) lastRead = maxLast;
    const { storeCopiesReads } = this.#entries;
    const logs = this.#entries.read(first, lastRead, maxBytes);
    const bufferAndTake = (read: readonly Log[]): Log[] => {
      this.#logs = read;
      this.#next = 0;
      this.#ownsLogs = storeCopiesReads;
      return this.#take(count, maxBytes);
    };
    return isPromiseLike(logs) ? logs.then(bufferAndTake) : bufferAndTake(logs);
  }

  /** True if only the caller of {@link read} refers to the entries of this result. */
  isOwnCopy(batch: readonly Log[]): boolean {
    return this.#ownBatches.has(batch);
  }

  #take(count: number, maxBytes: number): Log[] {
    const found = takeEntries(this.#logs, this.#next, count, maxBytes);
    this.#next += found.length;
    if (this.#next === this.#logs.length) this.#logs = NONE;
    if (this.#ownsLogs) this.#ownBatches.add(found);
    return found;
  }
}
