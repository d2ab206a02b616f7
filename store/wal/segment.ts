import { assert } from '../../internal/assert.ts';
import type {
  EditableFile,
  EditableFileSystem,
  ReadableFile,
} from '../../internal/files/file-system.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { pooledCopy } from '../../internal/slab.ts';
import { hasCode, wrapError } from '../../raft/errors.ts';
import type { Log } from '../../raft/ports/log.ts';
import {
  corrupt,
  decodeRecord,
  KEY_BYTES,
  RECORD_HEADER_BYTES,
  TWO_TO_32,
} from '../entry-codec.ts';
import { FileWindow } from './file-window.ts';
import {
  checksumSeed,
  FRAME_HEADER_BYTES,
  FRAME_MAGIC,
  nextSector,
  readSegment,
  type SegmentContents,
  writeFrame,
} from './segment-frame.ts';

/**
 * The maximum number of zero bytes to preallocate after a frame that extends the file.
 * Preallocation is also limited to the file's current size, because every restart begins a new
 * segment and a crash loop must not fill the disk.
 */
const MAX_PREALLOCATE_BYTES = 256 << 10;
/** The OS page size. Writing a partial page would force the kernel to read it first. */
const PAGE_BYTES = 4096;
/** Spacing of the sparse offset index. Ten million 100-byte entries need about 250 KiB. */
const OFFSET_STEP_BYTES = 64 << 10;
/** Write buffers larger than this, or than a segment, are not reused. */
const MAX_REUSED_BUFFER_BYTES = 16 << 20;
/** Minimum read size, unless segments are smaller. */
const MIN_READ_BYTES = 64 << 10;
/** Maximum read size, unless a single entry is larger. */
const MAX_READ_BYTES = 512 << 10;

/** Options that the segments of a log share. */
export interface SegmentOptions {
  readonly files: EditableFileSystem;
  /** The segment directory, created if missing. */
  readonly directory: string;
  /** A segment of this size accepts no more entries. */
  readonly segmentBytes: number;
}

/**
 * A sparse index of entry offsets. Other entries are found by scanning forward from the nearest
 * indexed one.
 */
class OffsetIndex {
  readonly #stepBytes: number;
  readonly #indexes: number[] = [];
  readonly #offsets: number[] = [];

  /** @param stepBytes the spacing of indexed offsets, which bounds how far a read must scan */
  constructor(stepBytes: number) {
    this.#stepBytes = stepBytes;
  }

  /** Records the offset of entry `index`. Must be called in index order. */
  add(index: number, offset: number): void {
    const last = this.#offsets.at(-1);
    if (last !== undefined && offset < last + this.#stepBytes) return;
    this.#indexes.push(index);
    this.#offsets.push(offset);
  }

  /** Returns the offset from which to scan for entry `index`. */
  before(index: number): number {
    let low = 0;
    let high = this.#indexes.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#indexes[middle] ?? 0) <= index) low = middle + 1;
      else high = middle;
    }
    return this.#offsets[low - 1] ?? 0;
  }
}

/**
 * One segment file. Entries are appended in frames, one write at a time, and never modified. Stale
 * data in a recycled file is ignored.
 */
export class Segment {
  readonly name: string;
  readonly path: string;
  readonly #files: EditableFileSystem;
  readonly #seed: number;
  readonly #preallocateBytes: number;
  readonly #maxReusedBufferBytes: number;
  readonly #minReadBytes: number;
  readonly #maxReadBytes: number;
  readonly #offsets: OffsetIndex;
  /** The file handle for appends, or `null` if the segment is not open for appending. */
  #file: EditableFile | null = null;
  #buffer = new Uint8Array(0);
  #end = 0;
  #writtenBytes = 0;
  #readers = 0;
  #idleWaiters: (() => void)[] = [];

  constructor({ files, directory, segmentBytes }: SegmentOptions, name: string) {
    this.#preallocateBytes = Math.min(MAX_PREALLOCATE_BYTES, segmentBytes >> 3);
    this.#maxReusedBufferBytes = Math.min(MAX_REUSED_BUFFER_BYTES, segmentBytes + PAGE_BYTES);
    this.#minReadBytes = Math.min(MIN_READ_BYTES, segmentBytes);
    this.#maxReadBytes = Math.min(MAX_READ_BYTES, Math.max(MIN_READ_BYTES, segmentBytes));
    this.#offsets = new OffsetIndex(Math.min(OFFSET_STEP_BYTES, segmentBytes >> 3));
    this.name = name;
    this.path = files.join(directory, name);
    this.#files = files;
    this.#seed = checksumSeed(name);
  }

  /** The total size of the frames appended so far. */
  get sizeBytes(): number {
    return this.#end;
  }

  /** Opens the file for appending. If there is a `spare` segment, renames and reuses its file. */
  async create(spare: Segment | null): Promise<void> {
    if (spare !== null) {
      await this.#files.rename(spare.path, this.path);
      this.#writtenBytes = spare.#writtenBytes;
    }
    this.#file = await this.#files.edit(this.path);
  }

  /**
   * Scans the segment that a previous process left open; `last` is 0 if it has no entries. Rewrites
   * the last frame, because a killed process may not have synced it (invariant 5: sync the stores
   * at startup). Throws `ERR_STORE_CORRUPT` if acknowledged entries are corrupt.
   */
  async recover(): Promise<Omit<SegmentContents, 'frames' | 'end'>> {
    const file = await this.#files.edit(this.path);
    try {
      const window = new FileWindow(file, 0);
      await this.#withPathInErrors(async () => window.load(0, await file.size()));
      const { frames, end, ...found } = readSegment(this.path, window.bytes, this.#seed);
      for (const [first, start] of frames) this.#offsets.add(first, start);
      const start = frames.at(-1)?.[1] ?? end;
      if (start < end) await file.write(window.bytes.subarray(start, end), start);
      return found;
    } finally {
      await file.close();
    }
  }

  /**
   * Appends entries and the commit index as one frame of `sizeBytes`. Resolves once the frame is
   * durable. Calls must not overlap.
   */
  async append(logs: readonly Log[], commitIndex: number, sizeBytes: number): Promise<void> {
    const [first] = logs;
    assert(
      this.#file !== null && first !== undefined,
      'append requires an open segment and at least one entry',
    );
    const end = this.#end + sizeBytes;
    let writtenTo = Math.ceil(end / PAGE_BYTES) * PAGE_BYTES;
    const shouldPreallocate = writtenTo > this.#writtenBytes && sizeBytes < this.#preallocateBytes;
    const zerosBytes = Math.min(this.#preallocateBytes, this.#writtenBytes);
    // Preallocate, because a write syncs faster if it does not extend the file.
    if (shouldPreallocate) writtenTo += zerosBytes;
    const bytes = this.#takeBuffer(writtenTo - this.#end);
    writeFrame(logs, commitIndex, bytes, this.#end, this.#seed);
    await this.#file.write(bytes, this.#end);
    this.#offsets.add(first.index, this.#end);
    this.#end = end;
    this.#writtenBytes = Math.max(this.#writtenBytes, writtenTo);
  }

  /**
   * Reads entries `first` to `last`, stopping before their total size exceeds `maxBytes`. Returns
   * at least one entry. The whole range must be in this segment.
   */
  async read(first: number, last: number, maxBytes: number): Promise<Log[]> {
    this.#readers += 1;
    try {
      return await this.#withPathInErrors(async () => {
        const file = await this.#files.open(this.path);
        try {
          return await this.#read(file, first, last, maxBytes);
        } finally {
          await file.close();
        }
      });
    } finally {
      this.#readers -= 1;
      if (this.#readers === 0) for (const wake of this.#idleWaiters.splice(0)) wake();
    }
  }

  /** Closes the segment for appends. Its entries remain readable. */
  async seal(): Promise<void> {
    const file = this.#file;
    this.#file = null;
    this.#buffer = new Uint8Array(0);
    await file?.close();
  }

  /** Resolves once no read is in progress, so that the file can be deleted or recycled. */
  waitForReaders(): Promise<void> {
    if (this.#readers === 0) return Promise.resolve();
    return new Promise((resolve) => this.#idleWaiters.push(resolve));
  }

  /** Runs `read`, adding the file path to I/O and decoding errors. */
  async #withPathInErrors<T>(read: () => Promise<T>): Promise<T> {
    try {
      return await read();
    } catch (thrown) {
      if (hasCode(thrown, 'ENOENT')) throw corrupt(this.path, 'the file is missing');
      const code = thrown instanceof RaftError ? thrown.code : 'ERR_STORE_READ';
      throw wrapError(code, `cannot read ${this.path}`, thrown);
    }
  }

  async #read(file: ReadableFile, first: number, last: number, maxBytes: number): Promise<Log[]> {
    const windowBytes = Math.min(Math.max(maxBytes, this.#minReadBytes), this.#maxReadBytes);
    const window = new FileWindow(file, windowBytes);
    const load = async (offset: number, length: number): Promise<void> => {
      if (await window.load(offset, length)) return;
      throw corrupt(
        first + logs.length,
        'this or an earlier entry extends past the end of the file',
      );
    };
    const logs: Log[] = [];
    let sizeBytes = 0;
    for (let at = this.#offsets.before(first); first + logs.length <= last; ) {
      if (!window.has(at, RECORD_HEADER_BYTES)) await load(at, RECORD_HEADER_BYTES);
      if (window.uint32(at) === FRAME_MAGIC) {
        at += FRAME_HEADER_BYTES;
        continue;
      }
      const index = window.uint32(at) * TWO_TO_32 + window.uint32(at + 4);
      if (index === 0) {
        at = nextSector(at);
        continue;
      }
      const end = at + RECORD_HEADER_BYTES + window.uint32(at + KEY_BYTES);
      this.#offsets.add(index, at);
      if (index >= first) {
        const expected = first + logs.length;
        if (index !== expected) throw corrupt(expected, `found log ${index} instead`);
        if (!window.has(at, end - at)) await load(at, end - at);
        const record = window.view(at + RECORD_HEADER_BYTES, end);
        const log = decodeRecord(index, record, this.#seed, pooledCopy);
        sizeBytes += (log.data?.length ?? 0) + (log.extensions?.length ?? 0);
        if (sizeBytes > maxBytes && logs.length > 0) break;
        logs.push(log);
      }
      at = end;
    }
    return logs;
  }

  #takeBuffer(length: number): Uint8Array {
    if (length > this.#maxReusedBufferBytes) return new Uint8Array(length);
    if (this.#buffer.length < length) this.#buffer = new Uint8Array(length);
    return this.#buffer.subarray(0, length);
  }
}
