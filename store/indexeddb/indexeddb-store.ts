import { utf8 } from '../../internal/bytes.ts';
import { readCount } from '../../internal/readers.ts';
import { ErrLogNotFound } from '../../raft/errors.ts';
import type {
  CommitTrackingLogStore,
  Log,
  MonotonicLogStore,
  RangeReadingLogStore,
  TailReplacingLogStore,
} from '../../raft/ports/log.ts';
import type { FileSnapshotStore } from '../../snapshot/file/file-snapshot-store.ts';
import {
  checkConsecutive,
  checkDeletion,
  checkLogs,
  checkRange,
  collectRange,
} from '../arguments.ts';
import { decodeRecord, encodeLog, encodeUint64, encodeValue } from '../entry-codec.ts';
import { StableKeys } from '../stable-keys.ts';
import { StagedCommitIndex } from '../staged-commit-index.ts';
import type { Database } from './database.ts';

const KEY_COMMIT_INDEX = utf8('CommitIndex');
/** Entries that are read at once: the browser cannot stop at a number of bytes. */
const READ_ENTRIES = 64;

/** The first and the last index of a log; 0 and 0 when it is empty. */
interface Ends {
  readonly first: number;
  readonly last: number;
}

const EMPTY: Ends = { first: 0, last: 0 };

/**
 * Reads the ends of the log in `database`.
 *
 * @internal
 */
export async function readEnds(database: Database): Promise<Ends> {
  const first = await database.read('logs', (store) => store.openCursor(null, 'next'));
  const last = await database.read('logs', (store) => store.openCursor(null, 'prev'));
  if (first === null || last === null) return EMPTY;
  return { first: Number(first.key), last: Number(last.key) };
}

/**
 * The log, term and vote of a node in IndexedDB, and its snapshots. Writes are performed in the
 * order of the calls, and are on the disk when they resolve. After one has failed, all later ones
 * are refused with `ERR_STORE_FAILED`, while everything that was acknowledged can still be read.
 * Entries must follow one another without a gap.
 *
 * An append takes 1 ms, and the time in which the disk syncs. (Measured with Chromium 156 and
 * Firefox 153: the median of 400 appends of one entry of 100 bytes, on a disk that syncs in 0.1
 * ms.)
 *
 * Every write rejects with `ERR_INVALID_ARGUMENT` for what cannot be stored, `ERR_STORE_FULL` when
 * the browser gives this site no more space, `ERR_STORE_LOCKED` when another tab has opened the
 * store, `ERR_STORE_WRITE` for anything else, such as data that was deleted meanwhile,
 * `ERR_STORE_FAILED` after a failure and `ERR_STORE_CLOSED` after `close()`. A read rejects with
 * `ERR_STORE_CORRUPT`, `ERR_STORE_VERSION` or `ERR_STORE_READ`.
 *
 * Open it with `newIndexedDBStore`.
 */
export class IndexedDBStore
  extends StableKeys
  implements CommitTrackingLogStore, TailReplacingLogStore, RangeReadingLogStore, MonotonicLogStore
{
  /** The snapshots of the node. They can be used until the store is closed. */
  readonly snapshots: FileSnapshotStore;
  readonly #database: Database;
  readonly #staged: StagedCommitIndex;
  #ends: Ends;

  /** @internal Use `newIndexedDBStore`. */
  constructor(database: Database, ends: Ends, snapshots: FileSnapshotStore) {
    super(database);
    this.#database = database;
    this.#ends = ends;
    this.snapshots = snapshots;
    this.#staged = new StagedCommitIndex(this.getCommitIndex());
  }

  /** True: every index must follow the one before. Go: `IsMonotonic`. */
  isMonotonic(): boolean {
    return true;
  }

  /** The first index on the disk, 0 for an empty log. */
  firstIndex(): number {
    this.assertOpen();
    return this.#ends.first;
  }

  /** The last index on the disk, 0 for an empty log. */
  lastIndex(): number {
    this.assertOpen();
    return this.#ends.last;
  }

  /** The entry at `index`. Rejects with `ErrLogNotFound` when there is none. */
  async getLog(index: number): Promise<Log> {
    const [log] = await this.getLogRange(index, index, 0);
    if (log === undefined) throw ErrLogNotFound;
    return log;
  }

  /** Entries from `first` to `last`; see {@link RangeReadingLogStore.getLogRange}. */
  async getLogRange(first: number, last: number, maxBytes: number): Promise<Log[]> {
    this.assertOpen();
    if (first < this.#ends.first || last > this.#ends.last || first === 0) throw ErrLogNotFound;
    const startMs = performance.now();
    const end = Math.min(last, first + READ_ENTRIES - 1);
    const records = await this.#database.read('logs', (store) =>
      store.getAll(IDBKeyRange.bound(first, end)),
    );
    this.tookRead(startMs);
    // There are no gaps. So if records are missing, they were deleted meanwhile, maybe the first.
    const isWhole = records.length === end - first + 1;
    const logs = collectRange(first, end, maxBytes, (index) => {
      const record = isWhole ? records[index - first] : undefined;
      return record && decodeRecord(index, record);
    });
    if (logs === undefined) throw ErrLogNotFound;
    return logs;
  }

  /** Entries up to `index` are committed; the next write of entries stores that, too. */
  stageCommitIndex(index: number): void {
    this.#staged.stage(index);
  }

  /** The commit index that was stored with the last entry, 0 if there is none. */
  getCommitIndex(): number {
    return Math.min(this.getUint64(KEY_COMMIT_INDEX), this.#ends.last);
  }

  /** Stores one entry. */
  storeLog(log: Log): Promise<void> {
    return this.storeLogs([log]);
  }

  /** Stores entries in one transaction: all of them or none. They are copied during the call. */
  async storeLogs(logs: readonly Log[]): Promise<void> {
    checkLogs(logs);
    await this.#replace(1, 0, logs);
  }

  /** Deletes the head of the log, its tail or everything: from `min` to `max`, both included. */
  async deleteRange(min: number, max: number): Promise<void> {
    checkRange(min, max);
    await this.#replace(min, max, []);
  }

  /** Deletes everything from `from` on and stores `logs` there, in one transaction. */
  async replaceTail(from: number, logs: readonly Log[]): Promise<void> {
    readCount('start of the tail', from);
    checkLogs(logs, from);
    await this.#replace(from, Number.MAX_SAFE_INTEGER, logs);
  }

  /** Deletes `min` to `max` and appends `logs`, in one transaction. */
  async #replace(min: number, max: number, logs: readonly Log[]): Promise<void> {
    const taken = logs.map((log) => ({ index: log.index, record: encodeLog(log).record }));
    this.#staged.forget(min, max);
    const committed = encodeValue(KEY_COMMIT_INDEX, encodeUint64(this.#staged.takeFor(logs)));
    await this.writeLogs([...logs], async () => {
      const kept = this.#without(min, max);
      checkConsecutive(taken, kept.last);
      const last = taken.at(-1)?.index ?? kept.last;
      if (kept === this.#ends && taken.length === 0) return;
      await this.#database.putRecords(taken.length === 0 ? [] : [committed], (transaction) => {
        const store = transaction.objectStore('logs');
        if (kept !== this.#ends) store.delete(IDBKeyRange.bound(min, max));
        for (const { index, record } of taken) store.put(record, index);
      });
      this.#ends = { first: kept.first || (taken[0]?.index ?? 0), last };
    });
  }

  /** The ends of the log without the entries from `min` to `max`. */
  #without(min: number, max: number): Ends {
    const { first, last } = this.#ends;
    if (last === 0 || min > max || min > last || max < first) return this.#ends;
    checkDeletion(min, max, first, last);
    if (min <= first && max >= last) return EMPTY;
    return min <= first ? { first: max + 1, last } : { first, last: min - 1 };
  }
}
