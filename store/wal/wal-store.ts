import type { EditableFileSystem } from '../../internal/files/file-system.ts';
import { readCount } from '../../internal/readers.ts';
import { ErrLogNotFound } from '../../raft/errors.ts';
import type {
  CommitTrackingLogStore,
  ConfigurationTrackingLogStore,
  Log,
  MonotonicLogStore,
  RangeReadingLogStore,
  TailReplacingLogStore,
} from '../../raft/ports/log.ts';
import { checkLogs, checkRange } from '../arguments.ts';
import { type KeyDatabase, putValues, readNumber, readValue, StableKeys } from '../stable-keys.ts';
import { StagedCommitIndex } from '../staged-commit-index.ts';
import { dataBytes } from '../store-telemetry.ts';
import { KEY_SEGMENT_COUNT, KEY_SEGMENTS, LOG_DIRECTORY } from './segment-list.ts';
import { SegmentLog } from './segment-log.ts';

/**
 * A log and stable store: each entry is written once, to the newest of a series of files, and is on
 * the disk when the write is answered. Writes are performed in the order of the calls. After one
 * has failed, all later ones are refused with `ERR_STORE_FAILED`, while everything that was
 * acknowledged can still be read. Entries must follow one another without a gap.
 *
 * Every write rejects with `ERR_INVALID_ARGUMENT` for what cannot be stored, `ERR_STORE_FULL` when
 * the disk is full, `ERR_STORE_WRITE` when it fails, `ERR_STORE_FAILED` after a failure,
 * `ERR_STORE_LOCKED` when another process has opened the store, and `ERR_STORE_CLOSED` after
 * `close()`. A read rejects with `ERR_STORE_CORRUPT` or `ERR_STORE_VERSION` for an entry that is
 * damaged or newer, and with `ERR_STORE_READ` when the disk cannot read it.
 *
 * The counterpart of raft-wal in Go. Open it with `newWALStore`.
 */
export class WALStore
  extends StableKeys
  implements
    CommitTrackingLogStore,
    ConfigurationTrackingLogStore,
    TailReplacingLogStore,
    RangeReadingLogStore,
    MonotonicLogStore
{
  readonly #database: KeyDatabase;
  readonly #log: SegmentLog;
  readonly #staged: StagedCommitIndex;

  /** @internal Use `newWALStore`. */
  constructor(database: KeyDatabase, log: SegmentLog) {
    super(database);
    this.#database = database;
    this.#log = log;
    this.#staged = new StagedCommitIndex(log.commitIndex);
  }

  /** True: every index must follow the one before. Go: `IsMonotonic`. */
  isMonotonic(): boolean {
    return true;
  }

  /** The first index on the disk, 0 for an empty log. */
  firstIndex(): number {
    this.assertOpen();
    return this.#log.firstIndex;
  }

  /** The last index on the disk, 0 for an empty log. */
  lastIndex(): number {
    this.assertOpen();
    return this.#log.lastIndex;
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
    const startMs = performance.now();
    const logs = await this.#log.read(first, last, maxBytes);
    this.tookRead(startMs);
    return logs;
  }

  /** Entries up to `index` are committed; the next write of entries stores that, too. */
  stageCommitIndex(index: number): void {
    this.#staged.stage(index);
  }

  /** The commit index that was stored with the last entry, 0 if there is none. */
  getCommitIndex(): number {
    this.assertOpen();
    return this.#log.commitIndex;
  }

  /** The indexes of configurations and of the first entries of leaders. */
  getTrackedIndexes(): readonly number[] {
    this.assertOpen();
    return this.#log.trackedIndexes;
  }

  /** Stores one entry. */
  storeLog(log: Log): Promise<void> {
    return this.storeLogs([log]);
  }

  /** Stores entries in one write: all of them or none. They must not change afterwards. */
  async storeLogs(logs: readonly Log[]): Promise<void> {
    checkLogs(logs);
    const taken = [...logs];
    const commitIndex = this.#staged.takeFor(taken);
    const append = (): Promise<void> => this.#log.append(taken, commitIndex);
    await this.writeLogs(taken, () => this.#owned(taken, append));
  }

  /** Deletes the head of the log, its tail or everything: from `min` to `max`, both included. */
  async deleteRange(min: number, max: number): Promise<void> {
    checkRange(min, max);
    this.#staged.forget(min, max);
    await this.write(() => this.#owned([], () => this.#log.deleteRange(min, max)));
  }

  /** Deletes everything from `from` on and stores `logs` there, all at once. */
  async replaceTail(from: number, logs: readonly Log[]): Promise<void> {
    readCount('start of the tail', from);
    checkLogs(logs, from);
    const taken = [...logs];
    this.#staged.forget(from);
    const commitIndex = this.#staged.takeFor(taken);
    const replace = (): Promise<void> => this.#log.replaceTail(from, taken, commitIndex);
    await this.writeLogs(taken, () => this.#owned(taken, replace));
  }

  /** @internal */
  protected override closeLog(): Promise<void> {
    return this.#log.close();
  }

  /**
   * Performs a write, and reports success only if this process still owns the directory. If not,
   * the write does no harm: a new owner ignores what is added to the files of an earlier process,
   * and only the owner can change the list of files.
   */
  async #owned(logs: readonly Log[], perform: () => Promise<void>): Promise<void> {
    try {
      await perform();
    } catch (thrown) {
      // If the directory was removed or moved, reports that instead: it is the real cause.
      this.#database.checkOwner();
      throw await this.#database.writeError(thrown, dataBytes(logs));
    }
    this.#database.acknowledge(this.#log.end);
  }
}

/** What the log of a {@link WALStore} is made of. */
export interface SegmentsOptions {
  readonly files: EditableFileSystem;
  /** Keeps the list of segments; its `path` is the directory of the store. */
  readonly database: KeyDatabase;
  /** Letters and digits that no other process uses. */
  readonly owner: string;
  /** A segment of this size accepts no more entries. */
  readonly segmentBytes: number;
}

/**
 * Opens the log of a {@link WALStore}: its entries in files, the list of files in the database.
 *
 * @internal
 */
export function openSegments(options: SegmentsOptions): Promise<SegmentLog> {
  const { files, database, owner, segmentBytes } = options;
  return SegmentLog.open({
    files,
    directory: files.join(database.path, LOG_DIRECTORY),
    segmentBytes,
    owner,
    acknowledged: database.acknowledged,
    list: {
      read: () => readValue(database, KEY_SEGMENTS) ?? null,
      readCount: () => readNumber(database, KEY_SEGMENT_COUNT),
      write: (list, count) =>
        putValues(database, [
          { key: KEY_SEGMENTS, value: list },
          { key: KEY_SEGMENT_COUNT, value: count },
        ])(),
    },
  });
}
