// Memory for bytes that only the library sees. Every new buffer brings V8's next full collection
// closer (see gc.ts), so these are reused. A block that is never released is collected as usual, so
// a path that fails, or that cannot tell who still reads the block, is safe if it does nothing.

import { assert } from '../assert.ts';

export const MIN_BLOCK_BYTES = 8 << 10;
/** A larger block is not reused. */
export const MAX_REUSED_BYTES = 16 << 20;
/** The most memory that unused blocks keep in one thread. */
export const MAX_SPARE_BYTES = 32 << 20;

class Spares {
  /** By size; see {@link roundUp}. */
  readonly lists = new Map<number, Uint8Array[]>();
  sizeBytes = 0;

  dropOtherSizes(keptBytes: number): void {
    for (const size of this.lists.keys()) if (size !== keptBytes) this.lists.delete(size);
    this.sizeBytes = keptBytes * (this.lists.get(keptBytes)?.length ?? 0);
  }
}

/** Held weakly, so that a full garbage collection frees the memory once writes have stopped. */
let weakSpares = new WeakRef(new Spares());

/** Rounds up to a power of two, or for a tight fit, to one of 16 steps between two of them. */
function roundUp(minBytes: number, isTight: boolean): number {
  if (minBytes <= MIN_BLOCK_BYTES) return MIN_BLOCK_BYTES;
  const power = 1 << (32 - Math.clz32(minBytes - 1));
  const step = isTight ? power / 32 : power;
  return Math.ceil(minBytes / step) * step;
}

function takeSpare(sizeBytes: number): Uint8Array | undefined {
  const spares = weakSpares.deref();
  const bytes = spares?.lists.get(sizeBytes)?.pop();
  if (spares !== undefined && bytes !== undefined) spares.sizeBytes -= sizeBytes;
  return bytes;
}

function keepSpare(bytes: Uint8Array): void {
  let spares = weakSpares.deref();
  if (spares === undefined) {
    spares = new Spares();
    weakSpares = new WeakRef(spares);
  }
  // Sizes that an earlier load has left behind must not displace the ones in use.
  if (spares.sizeBytes + bytes.length > MAX_SPARE_BYTES) spares.dropOtherSizes(bytes.length);
  if (spares.sizeBytes + bytes.length > MAX_SPARE_BYTES) return;
  spares.sizeBytes += bytes.length;
  const list = spares.lists.get(bytes.length);
  if (list === undefined) spares.lists.set(bytes.length, [bytes]);
  else list.push(bytes);
}

/**
 * One loan of reused memory, with a count of its users. The next loan is another object, so a block
 * that has been released throws for good.
 */
export class Block {
  #bytes: Uint8Array | null;
  #users = 1;

  /**
   * Borrows `minBytes` or more, with arbitrary content. The caller is the first user.
   *
   * @param fit `tight` wastes little memory, but finds a spare less often. Use it if there can be
   *   many such blocks at once.
   */
  constructor(minBytes: number, fit: 'loose' | 'tight' = 'loose') {
    if (minBytes > MAX_REUSED_BYTES) {
      this.#bytes = new Uint8Array(minBytes);
      return;
    }
    const sizeBytes = roundUp(minBytes, fit === 'tight');
    this.#bytes = takeSpare(sizeBytes) ?? new Uint8Array(sizeBytes);
  }

  /** The memory. It must never reach user code, and no view of it may outlive its user. */
  get bytes(): Uint8Array {
    const bytes = this.#bytes;
    assert(bytes !== null, 'a block was used after its release');
    return bytes;
  }

  get byteLength(): number {
    return this.bytes.length;
  }

  get isReleased(): boolean {
    return this.#bytes === null;
  }

  /** Adds a user. */
  retain(): void {
    assert(this.#bytes !== null, 'a block was used after its release');
    this.#users += 1;
  }

  /** Removes a user, for whom **no read or write may be in progress**. The last one ends the loan. */
  release(): void {
    const { bytes } = this;
    this.#users -= 1;
    if (this.#users > 0) return;
    this.#bytes = null;
    if (bytes.length <= MAX_REUSED_BYTES) keepSpare(bytes);
  }
}
