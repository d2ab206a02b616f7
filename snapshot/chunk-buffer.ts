/**
 * Copies the chunks that are written to a sink into reusable blocks. It does so synchronously,
 * because code ported from Go may reuse a chunk without awaiting its write.
 */
export class ChunkBuffer {
  readonly #freeBlocks: Uint8Array[] = [];
  #block: Uint8Array;
  #bufferedBytes = 0;

  constructor(blockBytes: number) {
    this.#block = new Uint8Array(blockBytes);
  }

  /** Adds `chunk`. Returns the blocks to write before any later ones, or `null` if none is full. */
  append(chunk: Uint8Array): Uint8Array[] | null {
    if (this.#bufferedBytes + chunk.length < this.#block.length) {
      this.#block.set(chunk, this.#bufferedBytes);
      this.#bufferedBytes += chunk.length;
      return null;
    }
    const blocks: Uint8Array[] = [];
    for (let offset = 0; offset < chunk.length;) {
      const part = chunk.subarray(offset, offset + this.#block.length - this.#bufferedBytes);
      this.#block.set(part, this.#bufferedBytes);
      this.#bufferedBytes += part.length;
      offset += part.length;
      if (this.#bufferedBytes === this.#block.length) blocks.push(this.take());
    }
    return blocks;
  }

  /** Removes and returns the current block, which may be empty. */
  take(): Uint8Array {
    const block = this.#block.subarray(0, this.#bufferedBytes);
    this.#block = this.#freeBlocks.pop() ?? new Uint8Array(this.#block.length);
    this.#bufferedBytes = 0;
    return block;
  }

  /** Allows a block to be reused once it has been written. */
  release(block: Uint8Array): void {
    this.#freeBlocks.push(new Uint8Array(block.buffer));
  }
}
