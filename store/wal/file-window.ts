import type { ReadableFile } from '../../internal/files/file-system.ts';
import { getUint32 } from '../entry-codec.ts';

const EMPTY: Uint8Array = new Uint8Array(0);

/** A sliding read buffer over a file. */
export class FileWindow {
  #buffer = EMPTY;
  #bytes = EMPTY;
  #start = 0;

  /** The bytes in memory. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  /** The memory that the window holds. */
  get capacityBytes(): number {
    return this.#buffer.length;
  }

  /** Returns whether the `length` bytes at `offset` are buffered. */
  has(offset: number, length: number): boolean {
    return offset >= this.#start && offset + length <= this.#start + this.#bytes.length;
  }

  /**
   * Buffers `length` bytes at `offset`. Returns false if the file is too short.
   *
   * @param minBytes the minimum size of the read
   */
  async load(file: ReadableFile, offset: number, length: number, minBytes = 0): Promise<boolean> {
    this.clear();
    const size = Math.max(length, minBytes);
    if (size > this.#buffer.length) {
      // Check before allocating: a corrupt length could be gigabytes.
      if (length > minBytes && offset + length > (await file.size())) return false;
      this.#buffer = new Uint8Array(size);
    }
    let filled = 0;
    while (filled < length) {
      const count = await file.read(this.#buffer.subarray(filled, size), offset + filled);
      if (count === 0) break;
      filled += count;
    }
    this.#bytes = this.#buffer.subarray(0, filled);
    this.#start = offset;
    return filled >= length;
  }

  /** Forgets the buffered bytes, and keeps their memory for the next `load`. */
  clear(): void {
    this.#bytes = EMPTY;
  }

  /** Reads a big-endian uint32 at file offset `offset`. */
  uint32(offset: number): number {
    return getUint32(this.#bytes, offset - this.#start);
  }

  /** A view of the bytes from `start` to `end`; the next `load` may overwrite them. */
  view(start: number, end: number): Uint8Array {
    return this.#bytes.subarray(start - this.#start, end - this.#start);
  }
}
