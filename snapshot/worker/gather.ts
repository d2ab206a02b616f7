import { isBytes, isPlainObject } from '../../internal/shapes.ts';

/** Small values share a buffer; keeping one of them keeps this much memory. */
const ARENA_BYTES = 64 * 1024;

/**
 * Copies the bytes inside values into buffers that can be moved to another thread. Cloning a view
 * would copy the whole buffer behind it.
 */
export class Gatherer {
  /** The buffers to move. */
  readonly transfer: ArrayBuffer[] = [];
  /** Bytes copied so far. */
  sizeBytes = 0;
  readonly #moved = new Set<ArrayBufferLike>();
  #arena = new Uint8Array(0);

  /** Moves a buffer of the caller without copying it. */
  move(buffer: ArrayBuffer): void {
    if (this.#moved.has(buffer)) return;
    this.#moved.add(buffer);
    this.transfer.push(buffer);
  }

  /** Copies a value, with its bytes in new buffers. Finds bytes in arrays and objects. */
  gather(value: unknown): unknown {
    if (isBytes(value)) return this.#moved.has(value.buffer) ? value : this.#copy(value);
    if (Array.isArray(value)) return value.map((element) => this.gather(element));
    if (!isPlainObject(value)) return value;
    const fields = Object.entries(value).map(([name, field]) => [name, this.gather(field)]);
    return Object.fromEntries(fields);
  }

  #copy(bytes: Uint8Array): Uint8Array {
    const { length } = bytes;
    this.sizeBytes += length;
    if (length > this.#arena.length) {
      this.#arena = new Uint8Array(Math.max(ARENA_BYTES, length));
      this.transfer.push(this.#arena.buffer);
    }
    const copy = this.#arena.subarray(0, length);
    copy.set(bytes);
    this.#arena = this.#arena.subarray(length);
    return copy;
  }
}
