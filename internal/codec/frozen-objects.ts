/**
 * Finds the objects of one item that a restore must freeze: a frozen object that is shared, and the
 * frozen objects that it holds. If those were thawed, a write to one place would reach all of them.
 */
export class FrozenObjects {
  /** The number of each frozen object's parent. A parent precedes its parts. */
  readonly #parents = new Map<number, number | undefined>();
  readonly #shared = new Set<number>();

  /** Call this for the first occurrence of each frozen object. */
  add(number: number, parentNumber: number | undefined): void {
    this.#parents.set(number, parentNumber);
  }

  /** Call this for each later occurrence of any object. */
  repeat(number: number): void {
    if (this.#parents.has(number)) this.#shared.add(number);
  }

  /** Returns the numbers of the objects to freeze. */
  numbers(): number[] {
    const shared = this.#shared;
    for (const [number, parent] of this.#parents) {
      if (parent !== undefined && shared.has(parent)) shared.add(number);
    }
    return [...shared];
  }
}
