import { allocate } from '../../internal/slab.ts';

/** Holds a full block and its key. */
const BUFFER_BYTES = 65_536;
/** A smaller block would waste most of a buffer while it waits for its write. */
const MIN_REUSED_BYTES = BUFFER_BYTES / 4;
/** 8 MiB, which is twice the size of a node's usual largest write. */
export const MAX_SPARE_BUFFERS = 128;

/**
 * Reuses the memory of written blocks. A new buffer for each block would have to be zeroed, and
 * would bring the next full garbage collection closer; see `internal/gc.ts`.
 */
export class BlockBuffers {
  /** Held weakly, so that a full garbage collection releases the memory once writes have stopped. */
  #spare = new WeakRef<ArrayBufferLike[]>([]);

  /** Returns `size` bytes with arbitrary content. */
  take(size: number): Uint8Array {
    if (size < MIN_REUSED_BYTES || size > BUFFER_BYTES) return allocate(size);
    return new Uint8Array(this.#spare.deref()?.pop() ?? new ArrayBuffer(BUFFER_BYTES), 0, size);
  }

  /**
   * Takes back a result of {@link take}, given any part of it. Call it once, and only after a
   * successful commit: until then, lmdb-js's write thread may read the memory.
   */
  recycle({ buffer }: Uint8Array): void {
    if (buffer.byteLength !== BUFFER_BYTES) return;
    const spare = this.#spare.deref();
    if (spare === undefined) this.#spare = new WeakRef([buffer]);
    else if (spare.length < MAX_SPARE_BUFFERS) spare.push(buffer);
  }
}
