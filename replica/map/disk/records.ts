import { crc32 } from '../../../internal/checksum/crc32.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { onDisk } from '../../../internal/thread-pool.ts';
import { asError } from '../../../raft/errors.ts';
import { readError, writeError } from '../../../store/lmdb/lmdb-errors.ts';
import type { LMDBFile, ReadTransaction } from '../../../store/lmdb/lmdb-file.ts';

/** A key in LMDB, with a character for each byte: strings compare as LMDB compares the bytes. */
export type RecordKey = string;
/** From the first key to before the second. */
export type KeyRange = readonly [RecordKey, RecordKey];
type Pair = readonly [RecordKey, Buffer];
/** Records that LMDB may not have yet; `null` for one that is deleted. */
type Changes = Map<RecordKey, Buffer | null>;

/** A record begins with the CRC-32 of its key and its other bytes. */
export const CHECKSUM_BYTES = 4;
/** A write begins when the changes have this size. */
const WRITE_BYTES = 2 ** 20;
/** Beyond this size, new changes wait for the disk. */
const MAX_UNWRITTEN_BYTES = 8 * 2 ** 20;
/** What a change counts beside its key and record. */
const CHANGE_BYTES = 64;
/** About how much a range reads at once. */
const READ_BYTES = 64 * 1024;

const bytesOf = (key: RecordKey): Buffer => Buffer.from(key, 'latin1');
const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

function checksumOf(key: Uint8Array, record: Uint8Array): number {
  return crc32(record, CHECKSUM_BYTES, record.length, crc32(key));
}

/** The records as they were at one moment. */
export interface RecordsSnapshot {
  range(range: KeyRange): Iterable<Pair>;
  release(): void;
}

/** What {@link Records} needs beside its file. */
export interface RecordsOptions {
  /** The directory, for errors. */
  readonly path: string;
  /** Throws if another process has taken the directory. */
  readonly checkOwner: () => void;
  /** Throws if the file has not been at its path for a second. */
  readonly checkFile: () => void;
  /** Is told of damage, and of a read or write that failed. */
  readonly failed: (error: Error) => void;
}

/**
 * Sorted records with checksums in a file of LMDB. A transaction commits in memory, where reads see
 * it. Another thread writes many of them as one synced transaction of LMDB, so after any crash the
 * file is as some transaction left it. lmdb-js has no commit that promises this without waiting.
 */
export class Records {
  #options: RecordsOptions;
  #file: LMDBFile | null;
  /** Those of the transaction that runs. */
  readonly #uncommitted: Changes = new Map();
  #committed: Changes = new Map();
  #committedBytes = 0;
  /** Those that the other thread writes. They stay if that fails. */
  #inWrite: Changes = new Map();
  /** The last write that was asked for. Once one has failed, all later ones reject. */
  #lastWrite: Promise<void> = Promise.resolve();
  /** True while that write waits for the one before it. */
  #isWriteQueued = false;
  readonly #snapshots = new Set<ReadTransaction>();

  constructor(file: LMDBFile, options: RecordsOptions) {
    this.#file = file;
    this.#options = options;
  }

  get(key: RecordKey): Buffer | undefined {
    let changed = this.#uncommitted.get(key);
    if (changed === undefined) changed = this.#committed.get(key);
    if (changed === undefined) changed = this.#inWrite.get(key);
    if (changed !== undefined) return changed ?? undefined;
    return this.#read((file) => {
      const bytes = bytesOf(key);
      const record = file.getBinary(bytes);
      return record && this.#checked(bytes, record);
    });
  }

  /**
   * The committed records in a range, in order. It holds no transaction between two steps; a record
   * that changes meanwhile may be given in either state.
   */
  range(range: KeyRange): Iterable<Pair> {
    return merge(this.#stored(range), [this.#inWrite, this.#committed], range);
  }

  /** Holds a read transaction until `release`. */
  snapshot(): RecordsSnapshot {
    // The transaction may or may not have the write that runs; its changes cover both cases.
    const changes = [this.#inWrite, new Map(this.#committed)];
    const shared = this.#read((file) => file.useReadTransaction());
    const own = { done: () => shared.done() };
    this.#snapshots.add(own);
    const transaction = (): ReadTransaction => {
      if (this.#snapshots.has(own)) return shared;
      throw new RaftError('ERR_STORE_CLOSED', 'the snapshot of the map was released');
    };
    return {
      range: (range) => merge(this.#stored(range, transaction), changes, range),
      release: () => void (this.#snapshots.delete(own) && own.done()),
    };
  }

  /** Inside {@link Records.transact}. Fills in the checksum, and keeps `record`. */
  put(key: RecordKey, record: Buffer): void {
    record.writeUInt32BE(checksumOf(bytesOf(key), record));
    this.#uncommitted.set(key, record);
  }

  /** Inside {@link Records.transact}. */
  remove(key: RecordKey): void {
    this.#uncommitted.set(key, null);
  }

  /** Commits what `work` puts and removes; nothing if it throws. */
  transact<T>(work: () => T): T {
    this.#checkFile();
    try {
      const result = work();
      for (const [key, record] of this.#uncommitted) {
        this.#committed.set(key, record);
        this.#committedBytes += CHANGE_BYTES + key.length + (record?.length ?? 0);
      }
      if (this.#committedBytes >= WRITE_BYTES) void this.sync();
      return result;
    } finally {
      this.#uncommitted.clear();
    }
  }

  /** True if the next transaction should wait for {@link Records.sync}. */
  get isFull(): boolean {
    return this.#committedBytes >= MAX_UNWRITTEN_BYTES; // Limit: changes that a map has not written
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
   * Goes on with the file of `other`, which ends. Both must be synced. Reads see the new file at
   * once; the promise is that of closing the old one.
   */
  takeFileOf(other: Records): Promise<void> {
    const closing = this.#closeFile();
    [this.#file, other.#file] = [other.#file, null];
    this.#options = other.#options;
    return closing;
  }

  /** Waits for writes that were asked for, and drops later transactions. */
  async close(): Promise<void> {
    for (let last = null; last !== this.#lastWrite; ) {
      last = this.#lastWrite;
      await last.catch(() => {});
    }
    await this.#closeFile();
  }

  /** Reports damage, and returns the error to throw. */
  damaged(detail: string): RaftError {
    const error = new RaftError(
      'ERR_STORE_CORRUPT',
      `the map at ${this.#options.path} is damaged on disk: ${detail}. While the others run, ` +
        '"npx quorate reset DIR" lets this replica get everything from them',
    );
    this.#options.failed(error);
    return error;
  }

  /** A transaction is acknowledged long before it is written, so it looks at the file itself. */
  #checkFile(): void {
    try {
      this.#options.checkFile();
    } catch (thrown) {
      this.#options.failed(asError(thrown));
      throw thrown;
    }
  }

  async #closeFile(): Promise<void> {
    for (const transaction of this.#snapshots) transaction.done();
    this.#snapshots.clear();
    const file = this.#file;
    this.#file = null;
    await file?.close();
  }

  async #write(): Promise<void> {
    this.#isWriteQueued = false;
    const [changes, sizeBytes] = [this.#committed, this.#committedBytes];
    if (changes.size === 0) return;
    [this.#inWrite, this.#committed, this.#committedBytes] = [changes, new Map(), 0];
    const file = this.#openFile();
    const queue = (): void => {
      for (const [key, record] of changes) {
        if (record === null) file.remove(bytesOf(key));
        else file.put(bytesOf(key), record);
      }
    };
    try {
      this.#options.checkOwner();
      await onDisk(() => file.batch(queue));
      this.#options.checkOwner();
      this.#options.checkFile();
    } catch (thrown) {
      throw await writeError(thrown, this.#options.path, sizeBytes);
    }
    file.resetReadTxn();
    this.#inWrite = new Map();
  }

  /** What LMDB has. No cursor is open while the caller has a record. */
  *#stored([first, end]: KeyRange, transaction?: () => ReadTransaction): Generator<Pair, void> {
    for (let start: RecordKey | null = first; start !== null; ) {
      const range = { start: bytesOf(start), end: bytesOf(end) };
      const pairs: Pair[] = [];
      start = this.#read((file) => {
        let sizeBytes = 0;
        const found = file.getRange(transaction ? { ...range, transaction: transaction() } : range);
        for (const { key, value } of found) {
          const text = asBuffer(key).toString('latin1');
          if (sizeBytes >= READ_BYTES) return text;
          pairs.push([text, this.#checked(key, value)]);
          sizeBytes += key.length + value.length;
        }
        return null;
      });
      yield* pairs;
    }
  }

  #checked(key: Uint8Array, bytes: Uint8Array): Buffer {
    const record = asBuffer(bytes);
    const isWhole = record.length >= CHECKSUM_BYTES;
    if (isWhole && record.readUInt32BE() === checksumOf(key, record)) return record;
    throw this.damaged('a record has a wrong checksum');
  }

  #read<T>(read: (file: LMDBFile) => T): T {
    try {
      return read(this.#openFile());
    } catch (thrown) {
      if (thrown instanceof RaftError) throw thrown;
      const error = readError(thrown, 'the map', this.#options.path);
      this.#options.failed(error);
      throw error;
    }
  }

  #openFile(): LMDBFile {
    if (this.#file !== null) return this.#file;
    throw notOpen(this.#options.path);
  }
}

/** The error for the use of a map without a replica. */
export function notOpen(path: string): RaftError {
  const advice = 'use it after startReplica() has resolved, and until the replica stops';
  return new RaftError('ERR_STORE_CLOSED', `the map at ${path} is not open: ${advice}`);
}

/** Lays changes over sorted records, the later over the earlier. Copies them during the call. */
function merge(stored: Iterable<Pair>, layers: Changes[], [first, end]: KeyRange): Iterable<Pair> {
  const changes: Changes = new Map();
  for (const layer of layers) {
    for (const [key, record] of layer) if (key >= first && key < end) changes.set(key, record);
  }
  const added = [...changes].filter((pair): pair is [RecordKey, Buffer] => pair[1] !== null);
  added.sort(([a], [b]) => (a < b ? 1 : -1));
  return (function* () {
    for (const pair of stored) {
      for (let next = added.at(-1); next !== undefined && next[0] <= pair[0]; next = added.at(-1)) {
        added.pop();
        yield next;
      }
      if (!changes.has(pair[0])) yield pair;
    }
    yield* added.reverse();
  })();
}
