import { crc32 } from '../../../../internal/checksum/crc32.ts';
import { RaftError } from '../../../../internal/raft-error.ts';
import { QUORATE } from '../../../../internal/text.ts';
import { runDiskOperation } from '../../../../internal/thread-pool.ts';
import { asError } from '../../../../raft/internal.ts';
import {
  checkFreeSpace,
  type LMDBFile,
  readError,
  readStatistic,
  writeError,
} from '../../../../store/internal.ts';
import { FileSnapshot, type ScratchFile } from './file-snapshot.ts';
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

/** A record begins with the CRC-32 of its key and its other bytes. */
export const CHECKSUM_BYTES = 4;
/** A disk write starts when pending changes reach this size. */
const WRITE_BYTES = 2 ** 20;
/** Beyond this size, new changes wait for the disk. */
const MAX_UNWRITTEN_BYTES = 8 * 2 ** 20;
/** The estimated overhead of a change, in addition to its key and record. */
const CHANGE_OVERHEAD_BYTES = 64;

/** Larger than any LMDB key. */
const keyBytes = Buffer.alloc(2048);

export function checksumOf(key: RecordKey, record: Uint8Array): number {
  const ofKey = crc32(keyBytes, 0, keyBytes.write(key, 'latin1'));
  return crc32(record, CHECKSUM_BYTES, record.length, ofKey);
}

/** A point-in-time view of the records, which can be iterated once. */
export interface RecordsSnapshot {
  readonly pairs: Iterable<Pair>;
  release(): void;
}

/** Options for {@link Records}. */
export interface RecordsOptions {
  /** The directory, for errors. */
  readonly path: string;
  /** Throws if another process has taken over the directory. */
  readonly checkOwner: () => void;
  /** Throws if the file was deleted or replaced. Detection may take up to a second. */
  readonly checkFile: () => void;
  /** Creates a scratch file for a snapshot. */
  readonly openScratch: () => Promise<ScratchFile>;
  /** Called on corruption, and when a read or write fails. */
  readonly failed: (error: Error) => void;
}

/**
 * Sorted, checksummed records in an LMDB file. A transaction commits in memory, where it is visible
 * to reads. A background thread writes many of them as one synced LMDB transaction, so a crash
 * always leaves the file at a transaction boundary. lmdb-js has no non-blocking commit with this
 * guarantee.
 */
export class Records {
  #options: RecordsOptions;
  #file: LMDBFile | null;
  /** The changes made by the current transaction. */
  readonly #uncommitted: Changes = new Map();
  #committed: Changes = new Map();
  #committedBytes = 0;
  /** The changes being written by the background thread. Retained if the write fails. */
  #inFlight: Changes = new Map();
  /** The most recently requested write. Once one fails, all later ones reject. */
  #lastWrite: Promise<void> = Promise.resolve();
  /** True while `#lastWrite` is waiting for the previous write. */
  #isWriteQueued = false;
  readonly #snapshots = new Set<FileSnapshot>();

  constructor(file: LMDBFile, options: RecordsOptions) {
    this.#file = file;
    this.#options = options;
  }

  get(key: RecordKey): Buffer | undefined {
    let changed = this.#uncommitted.get(key);
    if (changed === undefined) changed = this.#committed.get(key);
    if (changed === undefined) changed = this.#inFlight.get(key);
    if (changed !== undefined) return changed ?? undefined;
    const record = this.#read((file) => file.getBinary(key));
    return record && this.#verifyChecksum(key, record);
  }

  /**
   * Returns the committed records in a range, in order. No transaction is held between iterations,
   * so a concurrently modified record may appear in its old or new state.
   */
  range(range: KeyRange): Iterable<Pair> {
    // Start with small chunks, which are enough for a short `list` page.
    let wantedBytes = 256;
    const stored = scanInChunks(range, (rest) => {
      wantedBytes *= 2;
      return this.#readChunk(rest, wantedBytes);
    });
    return merge(stored, [this.#inFlight, this.#committed], range);
  }

  /** Returns a point-in-time view of the committed records in a range. */
  snapshot(range: KeyRange): RecordsSnapshot {
    const snapshot = new FileSnapshot(range, {
      path: this.#options.path,
      openScratch: this.#options.openScratch,
      get: (key) => this.#read((file) => file.getBinary(key)),
      chunk: (rest) => this.#readChunk(rest),
      check: this.#verifyChecksum,
      corrupt: (detail) => this.reportCorruption(detail),
    });
    this.#snapshots.add(snapshot);
    return {
      // The in-flight write may or may not be in the file yet; overlaying it covers both cases.
      pairs: merge(snapshot.pairs(), [this.#inFlight, this.#committed], range),
      release: () => void snapshot.release().then(() => this.#snapshots.delete(snapshot)),
    };
  }

  /** Fills in the checksum, and takes ownership of `record`. Call in {@link Records.transact}. */
  put(key: RecordKey, record: Buffer): void {
    record.writeUInt32BE(checksumOf(key, record));
    this.#uncommitted.set(key, record);
  }

  /** Must be called inside {@link Records.transact}. */
  remove(key: RecordKey): void {
    this.#uncommitted.set(key, null);
  }

  /** Commits the changes made by `work`. Rolls back if it throws. */
  transact<T>(work: () => T): T {
    this.#checkFile();
    try {
      const result = work();
      for (const [key, record] of this.#uncommitted) {
        this.#committed.set(key, record);
        this.#committedBytes += CHANGE_OVERHEAD_BYTES + key.length + (record?.length ?? 0);
      }
      if (this.#committedBytes >= WRITE_BYTES) void this.sync();
      return result;
    } finally {
      this.#uncommitted.clear();
    }
  }

  /** Lets `queue` write to a new file before its first transaction. Resolves once on disk. */
  writeDirectly(sizeBytes: number, queue: (file: LMDBFile) => void): Promise<void> {
    this.#lastWrite = this.#lastWrite
      .then(() => checkFreeSpace(this.#options.path, sizeBytes))
      .then(() => this.#batch(sizeBytes, queue));
    this.#lastWrite.catch(this.#options.failed);
    return this.#lastWrite;
  }

  /** The number of records in the file. */
  get count(): number {
    return this.#read((file) => readStatistic(file.getStats(), 'entryCount'));
  }

  /** True if the next transaction should wait for {@link Records.sync}. */
  get isFull(): boolean {
    return this.#committedBytes >= MAX_UNWRITTEN_BYTES;
  }

  /** Resolves when all transactions so far are on disk. */
  sync(): Promise<void> {
    if (this.#isWriteQueued) return this.#lastWrite;
    this.#isWriteQueued = true;
    this.#lastWrite = this.#lastWrite.then(() => this.#write());
    this.#lastWrite.catch(this.#options.failed);
    return this.#lastWrite;
  }

  /**
   * Takes over the file of `other`, which becomes unusable. Both must be synced. Reads see the new
   * file immediately; the promise resolves when the old file is closed.
   */
  adoptFile(other: Records): Promise<void> {
    const closing = this.#closeFile();
    this.#file = other.#file;
    other.#file = null;
    this.#options = other.#options;
    return closing;
  }

  /** Waits for requested writes, and discards transactions committed after them. */
  async close(): Promise<void> {
    for (let last = null; last !== this.#lastWrite;) {
      last = this.#lastWrite;
      await last.catch(() => {});
    }
    await this.#closeFile();
  }

  /** Reports corruption, and returns the error to throw. */
  reportCorruption(detail: string): RaftError {
    const error = new RaftError(
      'ERR_STORE_CORRUPT',
      `the map at ${this.#options.path} is corrupt on disk: ${detail}. With the other replicas ` +
        `running, run "${QUORATE} reset DIR" to rebuild this replica from them`,
    );
    this.#options.failed(error);
    return error;
  }

  /**
   * A transaction is acknowledged long before it is written, so it must check the file up front.
   */
  #checkFile(): void {
    try {
      this.#options.checkFile();
    } catch (thrown) {
      this.#options.failed(asError(thrown));
      throw thrown;
    }
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = null;
    await Promise.all(Array.from(this.#snapshots, (snapshot) => snapshot.release()));
    await file?.close();
  }

  async #write(): Promise<void> {
    this.#isWriteQueued = false;
    const changes = this.#committed;
    const sizeBytes = this.#committedBytes;
    if (changes.size === 0) return;
    this.#inFlight = changes;
    this.#committed = new Map();
    this.#committedBytes = 0;
    for (const snapshot of [...this.#snapshots]) await snapshot.save(changes);
    await this.#batch(sizeBytes, (file) => {
      for (const [key, record] of changes) {
        if (record === null) file.remove(key);
        else file.put(key, record);
      }
    });
    this.#inFlight = new Map();
  }

  async #batch(sizeBytes: number, queue: (file: LMDBFile) => void): Promise<void> {
    const file = this.#requireFile();
    try {
      this.#options.checkOwner();
      await runDiskOperation(() => file.batch(() => queue(file)));
      this.#options.checkOwner();
      this.#options.checkFile();
    } catch (thrown) {
      throw await writeError(thrown, this.#options.path, sizeBytes);
    }
    file.resetReadTxn();
  }

  #readChunk(range: KeyRange, wantedBytes?: number): RecordChunk {
    const corrupt = (detail: string) => this.reportCorruption(detail);
    return this.#read((file) => readChunk(file, range, this.#verifyChecksum, corrupt, wantedBytes));
  }

  readonly #verifyChecksum = (key: RecordKey, record: Buffer): Buffer => {
    const isWhole = record.length >= CHECKSUM_BYTES;
    if (isWhole && record.readUInt32BE() === checksumOf(key, record)) return record;
    throw this.reportCorruption('record checksum mismatch');
  };

  #read<T>(read: (file: LMDBFile) => T): T {
    try {
      return read(this.#requireFile());
    } catch (thrown) {
      if (thrown instanceof RaftError) throw thrown;
      const error = readError(thrown, 'the map', this.#options.path);
      this.#options.failed(error);
      throw error;
    }
  }

  #requireFile(): LMDBFile {
    if (this.#file !== null) return this.#file;
    throw notOpenError(this.#options.path);
  }
}

/** Creates the error for using a map that no running replica has opened. */
export function notOpenError(path: string): RaftError {
  const advice = 'use it only after startReplica() resolves and before the replica stops';
  return new RaftError('ERR_STORE_CLOSED', `the map at ${path} is not open: ${advice}`);
}
