import { constants, type FileHandle, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { utf8, utf8ToString } from '../internal/bytes.ts';
import { FILE_MODE } from '../internal/files/modes.ts';
import { runDiskOperation } from '../internal/thread-pool.ts';
import { hasCode } from '../raft/errors.ts';
import { corrupt, decodeValue, encodeValue } from './entry-codec.ts';
import { openHandle } from './open-handle.ts';
import type { SegmentEnd } from './stable-keys.ts';

/** The file in the store directory that holds the {@link Watermark}. */
export const WATERMARK_FILE = 'watermark';

const KEY = utf8(WATERMARK_FILE);
/** Watermarks are padded to this length, so each fully overwrites the previous one. */
const TEXT_BYTES = 120;
/** Minimum interval between watermark writes. At 10 ms, a single writer was 7% slower. */
const PAUSE_MS = 100;

/**
 * A lower bound on the store's last acknowledged write. It is raised only after a write is synced,
 * so after a crash it may be behind the data, but never ahead of it. A watermark ahead of the data
 * means that writes were lost, and the store fails to open.
 */
export interface Watermark extends SegmentEnd {
  /** An LMDB transaction ID. */
  readonly transaction: number;
}

/** Stands in for a watermark that is missing or corrupt. */
export const NO_WATERMARK: Watermark = { transaction: 0, segment: '', last: 0 };

function decode(record: Uint8Array): Watermark {
  try {
    const text = utf8ToString(decodeValue(KEY, record, WATERMARK_FILE));
    const [transaction, segment, last]: unknown[] = JSON.parse(text);
    return { transaction: Number(transaction), segment: String(segment), last: Number(last) };
  } catch {
    return NO_WATERMARK;
  }
}

/** Reads a store's watermark. A missing or corrupt watermark is treated as zero. */
export async function readWatermark(directory: string): Promise<Watermark> {
  try {
    return decode(await readFile(join(directory, WATERMARK_FILE)));
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return NO_WATERMARK;
    throw error;
  }
}

/** Throws `ERR_STORE_CORRUPT` if the data file at `path` has lost a committed transaction. */
export function checkTransaction(path: string, found: number, expected: number): void {
  if (found >= expected) return;
  const detail = `transaction ${expected} was committed, but the file ends at transaction ${found}`;
  throw corrupt(path, `${detail}: a file was deleted, truncated or replaced by an older copy`);
}

/** Writes the watermark in the background, without fsync, so store writes never wait for it. */
export class WatermarkWriter {
  readonly #file: FileHandle;
  #mark: Watermark;
  #written: Watermark;
  /** Set from the start of a write to the end of the pause after it. */
  #isBusy = false;
  #isClosed = false;
  #writing: Promise<unknown> = Promise.resolve();
  #pause: ReturnType<typeof setTimeout> | undefined;

  private constructor(file: FileHandle, found: Watermark) {
    this.#file = file;
    this.#mark = found;
    this.#written = found;
  }

  /** Opens or creates the file. `found` is the watermark that was read from it. */
  static async open(directory: string, found: Watermark): Promise<WatermarkWriter> {
    const file = await openHandle(
      join(directory, WATERMARK_FILE),
      constants.O_RDWR | constants.O_CREAT,
      FILE_MODE,
    );
    return new WatermarkWriter(file, found);
  }

  /** The newest watermark; the file may have an older one. */
  get mark(): Watermark {
    return this.#mark;
  }

  /** Advances the watermark. Call this only once the corresponding write is durable. */
  raise(change: Partial<Watermark>): void {
    this.#mark = { ...this.#mark, ...change };
    if (!this.#isBusy) this.#writeAndPause();
  }

  /** Writes the newest watermark, and closes the file. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#pause);
    await this.#writing;
    if (this.#written !== this.#mark) await this.#write();
    await this.#file.close();
  }

  #writeAndPause(): void {
    this.#isBusy = this.#written !== this.#mark;
    if (!this.#isBusy) return;
    this.#writing = this.#write().then(() => {
      if (!this.#isClosed) this.#pause = setTimeout(() => this.#writeAndPause(), PAUSE_MS);
    });
  }

  async #write(): Promise<void> {
    this.#written = this.#mark;
    const { transaction, segment, last } = this.#mark;
    const text = JSON.stringify([transaction, segment, last]).padEnd(TEXT_BYTES);
    const { record } = encodeValue(KEY, utf8(text));
    // Errors are safe to ignore, because a stale or corrupt watermark never prevents the store from
    // opening.
    await runDiskOperation(() => this.#file.write(record, 0, record.length, 0)).catch(() => {});
  }
}
