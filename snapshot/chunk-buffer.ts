import { bytesEqual } from '../internal/bytes.ts';
import { invalidArgument } from '../internal/checks.ts';

/**
 * A larger chunk is not copied at the call. It may be the whole state, and a copy of that could
 * exceed the process's memory limit.
 */
export const MAX_COPIED_BYTES = 4 * 2 ** 20;
/** A prime, so that the samples do not all fall on the same field of fixed-size records. */
const SAMPLE_BYTES = 1021;

function sampleOf(chunk: Uint8Array): Uint8Array {
  const stepBytes = chunk.length / SAMPLE_BYTES;
  return new Uint8Array(SAMPLE_BYTES).map((_, at) => chunk[Math.floor(at * stepBytes)] ?? 0);
}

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
  append(chunk: Uint8Array): Iterable<Uint8Array> | null {
    if (this.#bufferedBytes + chunk.length < this.#block.length) {
      this.#block.set(chunk, this.#bufferedBytes);
      this.#bufferedBytes += chunk.length;
      return null;
    }
    if (chunk.length > MAX_COPIED_BYTES)
      return this.#copyLater(this.take(), chunk, sampleOf(chunk));
    const blocks: Uint8Array[] = [];
    for (let offset = 0; offset < chunk.length; ) {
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
    this.#block = this.#newBlock();
    this.#bufferedBytes = 0;
    return block;
  }

  /** Allows a block to be reused once it has been written. */
  release(block: Uint8Array): void {
    this.#freeBlocks.push(new Uint8Array(block.buffer));
  }

  #newBlock(): Uint8Array {
    return this.#freeBlocks.pop() ?? new Uint8Array(this.#block.length);
  }

  /** Copies one block at a time. Throws if the caller has visibly changed `chunk` meanwhile. */
  *#copyLater(earlier: Uint8Array, chunk: Uint8Array, sample: Uint8Array): Generator<Uint8Array> {
    yield earlier;
    for (let offset = 0; offset < chunk.length; offset += this.#block.length) {
      const block = this.#newBlock().subarray(0, chunk.length - offset);
      block.set(chunk.subarray(offset, offset + block.length));
      yield block;
    }
    if (bytesEqual(sample, sampleOf(chunk))) return;
    throw invalidArgument('a chunk larger than 4 MiB changed during its write: await sink.write()');
  }
}
