/**
 * Saves the offsets of some entries in a file; others are found by reading on from the nearest one
 * before.
 */
export class OffsetIndex {
  readonly #stepBytes: number;
  readonly #indexes: number[] = [];
  readonly #offsets: number[] = [];

  /** @param stepBytes the distance between two saved offsets: the most that a read has to skip */
  constructor(stepBytes: number) {
    this.#stepBytes = stepBytes;
  }

  /** Adds the offset of entry `index`. Call it in the order of the entries. */
  add(index: number, offset: number): void {
    const last = this.#offsets.at(-1);
    if (last !== undefined && offset < last + this.#stepBytes) return;
    this.#indexes.push(index);
    this.#offsets.push(offset);
  }

  /** The offset from which to search for entry `index`. */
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
