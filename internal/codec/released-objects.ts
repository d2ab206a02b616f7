/** A `WeakMap` slows down sharply beyond 2^21 entries, because V8 has no more hashes. */
const MAX_SIZE = 2 ** 20;

/**
 * Remembers the objects of a generator's items without keeping them alive. The items may be copies
 * of data outside the heap, and may not fit into it together.
 */
export class ReleasedObjects {
  readonly owner: string | undefined;
  /** The item that is being encoded, and its position in its list. */
  item: unknown = null;
  position: number;
  /** The position of each object's item. */
  #positions = new WeakMap<object, number>();
  readonly #maps = [this.#positions];
  #count = 0;

  constructor(owner: string | undefined, position: number) {
    this.owner = owner;
    this.position = position;
  }

  /** Returns the position of the item with which `value` was added, if any. */
  positionOf(value: object): number | undefined {
    for (const map of this.#maps) {
      const position = map.get(value);
      if (position !== undefined) return position;
    }
    return undefined;
  }

  /** Adds an object of the current item. */
  add(value: object): void {
    this.#positions.set(value, this.position);
    this.#count += 1;
    if (this.#count % MAX_SIZE > 0) return;
    this.#positions = new WeakMap();
    this.#maps.push(this.#positions);
  }
}
