import { utf8 } from '../../internal/bytes.ts';
import { assertPositiveInteger } from '../../internal/validators.ts';
import { ErrLogNotFound } from '../../raft/errors.ts';
import {
  type CommitTrackingLogStore,
  type Log,
  logsForCaller,
  type MonotonicLogStore,
  type RangeReadingLogStore,
  SHARED_READ,
  type SharedRead,
  type TailReplacingLogStore,
} from '../../raft/ports/log.ts';
import type { FileSnapshotStore } from '../../snapshot/file/file-snapshot-store.ts';
import {
  checkConsecutive,
  checkDeletion,
  checkLogs,
  checkRange,
  collectRange,
  type DeletedRange,
  FIRST_ENTRY_ONLY,
  NO_ENTRIES,
} from '../arguments.ts';
import { decodeRecord, encodeLog, encodeUint64, encodeValue } from '../entry-codec.ts';
import { StableKeys } from '../stable-keys.ts';
import { StagedCommitIndex } from '../staged-commit-index.ts';
import type { Database } from './database.ts';

const KEY_COMMIT_INDEX = utf8('CommitIndex');
/** Maximum entries per read. IndexedDB cannot limit a read by size in bytes. */
const MAX_READ_ENTRIES = 64;

/** The first and last index of a log; both are 0 if it is empty. */
interface LogBounds {
  readonly first: number;
  readonly last: number;
}

const EMPTY: LogBounds = { first: 0, last: 0 };

/**
 * Reads the first and last log index from `database`.
 *
 * @internal
 */
export async function readLogBounds(database: Database): Promise<LogBounds> {
  const first = await database.read('logs', (store) => store.openCursor(null, 'next'));
  const last = await database.read('logs', (store) => store.openCursor(null, 'prev'));
  if (first === null || last === null) return EMPTY;
  return { first: Number(first.key), last: Number(last.key) };
}

/**
 * Stores a node's log, term, vote and snapshots in IndexedDB. Writes run in call order and are
 * durable when they resolve. After a write fails, all later writes are rejected, but acknowledged
 * data remains readable. Log indexes must be contiguous.
 *
 * An append takes about 1 ms plus the disk's sync latency (median of 400 appends of one 100-byte
 * entry in Chromium 156 and Firefox 153, on a disk that syncs in 0.1 ms).
 *
 * Writes reject with:
 *
 * - `ERR_INVALID_ARGUMENT` if the input is invalid.
 * - `ERR_STORE_FULL` if the site's storage quota is exceeded.
 * - `ERR_STORE_LOCKED` if another tab has opened the store.
 * - `ERR_STORE_FAILED` if an earlier write failed.
 * - `ERR_STORE_CLOSED` after `close()`.
 * - `ERR_STORE_WRITE` for any other failure, such as the browser deleting the site's data.
 *
 * Reads reject with `ERR_STORE_CORRUPT`, `ERR_STORE_VERSION` or `ERR_STORE_READ`.
 *
 * Open it with `newIndexedDBStore`.
 *
 * @experimental
 */
export class IndexedDBStore
  extends StableKeys
  implements CommitTrackingLogStore, TailReplacingLogStore, RangeReadingLogStore, MonotonicLogStore
{
  /** The node's snapshot store, usable until this store is closed. */
  readonly snapshots: FileSnapshotStore;
  /** @internal */
  readonly sharedRead: SharedRead = SHARED_READ;
  readonly #database: Database;
  readonly #staged: StagedCommitIndex;
  #bounds: LogBounds;

  /** @internal Use `newIndexedDBStore`. */
  constructor(database: Database, bounds: LogBounds, snapshots: FileSnapshotStore) {
    super(database);
    this.#database = database;
    this.#bounds = bounds;
    this.snapshots = snapshots;
    this.#staged = new StagedCommitIndex(this.getCommitIndex());
  }

  /** Returns true, because log indexes must be contiguous. Go: `IsMonotonic`. */
  isMonotonic(): boolean {
    return true;
  }

  /** Returns the first durable index, or 0 if the log is empty. */
  firstIndex(): number {
    this.assertOpen();
    return this.#bounds.first;
  }

  /** Returns the last durable index, or 0 if the log is empty. */
  lastIndex(): number {
    this.assertOpen();
    return this.#bounds.last;
  }

  /** Reads the entry at `index`. Rejects with `ErrLogNotFound` if it does not exist. */
  getLog(index: number): Promise<Log>;
  /** @internal */
  getLog(index: number, shared?: SharedRead): Promise<Log>;
  async getLog(index: number, shared?: SharedRead): Promise<Log> {
    const [log] = await this.getLogRange(index, index, FIRST_ENTRY_ONLY, shared);
    if (log === undefined) throw ErrLogNotFound;
    return log;
  }

  /** Reads entries `first` to `last`; see {@link RangeReadingLogStore.getLogRange}. */
  getLogRange(first: number, last: number, maxBytes: number): Promise<Log[]>;
  /** @internal */
  getLogRange(first: number, last: number, maxBytes: number, shared?: SharedRead): Promise<Log[]>;
  async getLogRange(
    first: number,
    last: number,
    maxBytes: number,
    shared?: SharedRead,
  ): Promise<Log[]> {
    this.assertOpen();
    if (first < this.#bounds.first || last > this.#bounds.last || first === 0) throw ErrLogNotFound;
    const startMs = performance.now();
    const end = Math.min(last, first + MAX_READ_ENTRIES - 1);
    const records = await this.#database.read('logs', (store) =>
      store.getAll(IDBKeyRange.bound(first, end)),
    );
    this.recordReadLatency(startMs);
    // The log has no gaps, so a short result means that entries were deleted during the read.
    // `first` may be among them, so the remaining records cannot be matched to indexes.
    const isComplete = records.length === end - first + 1;
    const logs = collectRange(first, end, maxBytes, (index) => {
      const record = isComplete ? records[index - first] : undefined;
      return record && decodeRecord(index, record);
    });
    if (logs === undefined) throw ErrLogNotFound;
    return logsForCaller(logs, shared);
  }

  /** Stages a commit index, to be persisted with the next batch of entries. */
  stageCommitIndex(index: number): void {
    this.#staged.stage(index);
  }

  /** Returns the commit index persisted with the last entry, or 0 if there is none. */
  getCommitIndex(): number {
    return Math.min(this.getUint64(KEY_COMMIT_INDEX), this.#bounds.last);
  }

  /** Stores one entry. */
  storeLog(log: Log): Promise<void> {
    return this.storeLogs([log]);
  }

  /** Stores entries atomically. They are copied before the call returns. */
  async storeLogs(logs: readonly Log[]): Promise<void> {
    checkLogs(logs);
    await this.#replace(NO_ENTRIES, logs);
  }

  /** Deletes entries `min` to `max`, inclusive. The range must be a prefix or suffix of the log. */
  async deleteRange(min: number, max: number): Promise<void> {
    checkRange(min, max);
    await this.#replace({ min, max }, []);
  }

  /** Atomically replaces all entries at or after `from` with `logs`. */
  async replaceTail(from: number, logs: readonly Log[]): Promise<void> {
    assertPositiveInteger('from', from);
    checkLogs(logs, from);
    await this.#replace({ min: from, max: Number.MAX_SAFE_INTEGER }, logs);
  }

  /** Deletes `min` to `max` and appends `logs`, in one transaction. */
  async #replace({ min, max }: DeletedRange, logs: readonly Log[]): Promise<void> {
    const encoded = logs.map((log) => ({ index: log.index, record: encodeLog(log).record }));
    this.#staged.invalidateRange(min, max);
    const committed = encodeValue(KEY_COMMIT_INDEX, encodeUint64(this.#staged.takeFor(logs)));
    await this.writeLogs([...logs], async () => {
      const kept = this.#boundsAfterDelete(min, max);
      checkConsecutive(encoded, kept.last);
      const last = encoded.at(-1)?.index ?? kept.last;
      if (kept === this.#bounds && encoded.length === 0) return;
      await this.#database.putRecords(encoded.length === 0 ? [] : [committed], (transaction) => {
        const store = transaction.objectStore('logs');
        if (kept !== this.#bounds) store.delete(IDBKeyRange.bound(min, max));
        for (const { index, record } of encoded) store.put(record, index);
      });
      this.#bounds = { first: kept.first || (encoded[0]?.index ?? 0), last };
    });
  }

  /** Returns the log's bounds after deleting entries `min` to `max`. */
  #boundsAfterDelete(min: number, max: number): LogBounds {
    const { first, last } = this.#bounds;
    if (last === 0 || min > max || min > last || max < first) return this.#bounds;
    checkDeletion(min, max, first, last);
    if (min <= first && max >= last) return EMPTY;
    return min <= first ? { first: max + 1, last } : { first, last: min - 1 };
  }
}
