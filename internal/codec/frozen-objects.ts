/**
 * Finds the objects of one item that a restore must freeze: a frozen object that is shared, and the
 * frozen objects that it holds. If those were thawed, a write to one place would reach all of them.
 */
export class FrozenObjects {
  /** The frozen objects and all their parts, by number. A parent precedes its parts. */
  readonly #objects = new Map<number, { parent: number; isFrozen: boolean }>();
  readonly #shared = new Set<number>();

  /** Call this for the first occurrence of each object, from the first frozen one on. A root's parent is -1. */
  add(number: number, parent: number, isFrozen: boolean): void {
    if (isFrozen || this.#objects.has(parent)) this.#objects.set(number, { parent, isFrozen });
  }

  /** Call this for each later occurrence of any object. */
  repeat(number: number): void {
    if (this.#objects.get(number)?.isFrozen) this.#shared.add(number);
  }

  /** Returns the numbers of the objects to freeze. */
  numbers(): number[] {
    const numbers: number[] = [];
    for (const [number, { parent, isFrozen }] of this.#objects) {
      if (this.#shared.has(parent)) this.#shared.add(number);
      if (isFrozen && this.#shared.has(number)) numbers.push(number);
    }
    return numbers;
  }
}
