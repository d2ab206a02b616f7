import { constants, type FileHandle, open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { utf8, utf8ToString } from '../internal/bytes.ts';
import { onDisk } from '../internal/thread-pool.ts';
import { hasCode } from '../raft/errors.ts';
import { corrupt, decodeValue, encodeValue } from './entry-codec.ts';
import type { SegmentEnd } from './stable-keys.ts';

/** The file of the {@link Watermark}, in the directory of the store. */
export const WATERMARK_FILE = 'watermark';

const KEY = utf8(WATERMARK_FILE);
/** Every watermark has this length, so each overwrites all of the one before. */
const TEXT_BYTES = 120;
/** The pause between two writes of the file. With 10 ms, a single writer was 7 % slower. */
const PAUSE_MS = 100;

/**
 * How far a store has acknowledged writes, at least. The store first syncs a write, and then raises
 * the watermark. So after a crash the watermark may be older than the data, but never newer. If it
 * is newer, data was lost, and the store refuses to open.
 */
export interface Watermark extends SegmentEnd {
  /** The number of a transaction of LMDB. */
  readonly transaction: number;
}

const NONE: Watermark = { transaction: 0, segment: '', last: 0 };

function decode(record: Uint8Array): Watermark {
  try {
    const text = utf8ToString(decodeValue(KEY, record, WATERMARK_FILE));
    const [transaction, segment, last]: unknown[] = JSON.parse(text);
    return { transaction: Number(transaction), segment: String(segment), last: Number(last) };
  } catch {
    return NONE;
  }
}

/** Reads the watermark of a store. One that is missing or damaged requires nothing. */
export async function readWatermark(directory: string): Promise<Watermark> {
  try {
    return decode(await readFile(join(directory, WATERMARK_FILE)));
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return NONE;
    throw error;
  }
}

/** Throws `ERR_STORE_CORRUPT` if the data file at `path` lacks a transaction that it once had. */
export function checkTransaction(path: string, found: number, expected: number): void {
  if (found >= expected) return;
  const detail = `expected transaction ${expected}, which was written, but it ends at ${found}`;
  throw corrupt(path, `${detail}: a file was deleted, cut or replaced by an older copy`);
}

/** Writes the watermark in the background, without a sync: no write of the store waits for it. */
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

  /** Opens or makes the file, which has `found`. */
  static async open(directory: string, found: Watermark): Promise<WatermarkWriter> {
    const file = await open(join(directory, WATERMARK_FILE), constants.O_RDWR | constants.O_CREAT);
    return new WatermarkWriter(file, found);
  }

  /** The newest watermark; the file may have an older one. */
  get mark(): Watermark {
    return this.#mark;
  }

  /** Call it when what `change` names is durable. */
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
    // A failed write leaves an older or a damaged watermark, and neither refuses a start.
    await onDisk(() => this.#file.write(record, 0, record.length, 0)).catch(() => {});
  }
}
