import { RaftError } from '../../../../internal/raft-error.ts';
import { runDiskOperation } from '../../../../internal/thread-pool.ts';
import { checkFreeSpace, type LMDBFile, writeError } from '../../../../store/internal.ts';
import {
  type Changes,
  type KeyRange,
  merge,
  type Pair,
  type RecordChunk,
  type RecordKey,
  readChunk,
  scanInChunks,
} from './record-ranges.ts';

/** The marker saved for a key that had no record. */
const ABSENT = Buffer.alloc(0);

/** Exceeds a 4 KiB page once multiplied by the free-space check's safety factor. */
const LEAF_BYTES = 1500;

/** A temporary file that is not needed after a restart. */
export interface ScratchFile {
  readonly file: LMDBFile;
  /** Closes and deletes the file. */
  remove(): Promise<void>;
}

/** A live view of the map's file. */
interface Source {
  /** The directory, for errors. */
  readonly path: string;
  readonly get: (key: RecordKey) => Buffer | undefined;
  readonly chunk: (range: KeyRange) => RecordChunk;
  /** Throws for a corrupt record. */
  readonly check: (key: RecordKey, record: Buffer) => Buffer;
  /** Reports corruption, and returns the error to throw. */
  readonly corrupt: (detail: string) => Error;
  readonly openScratch: () => Promise<ScratchFile>;
}

/**
 * A point-in-time view of a file's records. A long read transaction would stop LMDB from reusing
 * pages, and its file never shrinks. This class instead reads the live file and uses copy-on-write:
 * before a write changes an unread record, the old value is saved to a scratch file.
 *
 * A copy of the file would be a second snapshot format, which an in-memory map could not read.
 */
export class FileSnapshot {
  readonly #source: Source;
  #unread: KeyRange;
  #scratch: ScratchFile | null = null;
  #savedBytes = 0;
  /** The last queued operation on the scratch file. Never rejects. */
  #idle: Promise<void> = Promise.resolve();
  /** The error that reads throw after release. */
  #releaseReason: Error | null = null;

  constructor(range: KeyRange, source: Source) {
    this.#unread = range;
    this.#source = source;
  }

  /** May be called once. */
  pairs(): Iterable<Pair> {
    return scanInChunks(this.#unread, (rest) => {
      const chunk = this.#readChunk(rest);
      this.#unread = [chunk.end, rest[1]];
      return chunk;
    });
  }

  /** Must resolve before `changes` are written to the file. A failure affects only the snapshot. */
  save(changes: Changes): Promise<void> {
    const [first, end] = this.#unread;
    const unread = [...changes].filter(([key]) => key >= first && key < end);
    if (unread.length > 0) this.#idle = this.#idle.then(() => this.#save(unread));
    return this.#idle;
  }

  /** Resolves once the scratch file is deleted. If deletion fails, the next startup retries it. */
  release(
    reason: Error = new RaftError('ERR_STORE_CLOSED', 'the snapshot of the map was released'),
  ): Promise<void> {
    if (this.#releaseReason !== null) return this.#idle;
    this.#releaseReason = reason;
    this.#idle = this.#idle.then(() => this.#scratch?.remove()).catch(() => {});
    return this.#idle;
  }

  #readChunk(range: KeyRange): RecordChunk {
    if (this.#releaseReason !== null) throw this.#releaseReason;
    const live = this.#source.chunk(range);
    if (this.#scratch === null) return live;
    const [first] = range;
    const { pairs, end } = readChunk(
      this.#scratch.file,
      [first, live.end],
      (key, record) => (record.length === 0 ? ABSENT : this.#source.check(key, record)),
      this.#source.corrupt,
    );
    const saved: Changes = new Map(pairs.map(([key, old]) => [key, old === ABSENT ? null : old]));
    const before = live.pairs.filter(([key]) => key < end);
    return { pairs: [...merge(before, [saved], [first, end])], end };
  }

  async #save(changes: readonly (readonly [RecordKey, Buffer | null])[]): Promise<void> {
    if (this.#releaseReason !== null) return;
    let sizeBytes = 0;
    try {
      this.#scratch ??= await this.#source.openScratch();
      const { file } = this.#scratch;
      const records = changes.flatMap(([key, record]): Pair[] => {
        if (file.getBinary(key) !== undefined) return [];
        const old = this.#source.get(key);
        // A key that was set and deleted since the last write changes nothing in the file.
        return old === undefined && record === null ? [] : [[key, old ?? ABSENT]];
      });
      if (records.length === 0) return;
      sizeBytes = records.reduce((sum, [key, { length }]) => sum + key.length + length, 0);
      // A write also copies each key's page, but never more than the whole file.
      const copiedBytes = Math.min(records.length * LEAF_BYTES, this.#savedBytes);
      await checkFreeSpace(this.#source.path, sizeBytes + copiedBytes);
      this.#savedBytes += sizeBytes;
      await runDiskOperation(() =>
        file.batch(() => {
          for (const [key, record] of records) file.put(key, record);
        }),
      );
      file.resetReadTxn();
    } catch (thrown) {
      void this.release(await writeError(thrown, this.#source.path, sizeBytes));
    }
  }
}
