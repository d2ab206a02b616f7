/** A `WeakMap` slows down sharply beyond 2^21 entries, because V8 has no more hashes. */
const MAX_SIZE = 2 ** 20;

/** A `WeakMap` for millions of keys. */
export class LargeWeakMap<Value> {
  #newest = new WeakMap<object, Value>();
  readonly #maps = [this.#newest];
  #count = 0;

  get(key: object): Value | undefined {
    for (const map of this.#maps) {
      const value = map.get(key);
      if (value !== undefined) return value;
    }
    return undefined;
  }

  /** Adds a key that the map does not have. */
  add(key: object, value: Value): void {
    this.#newest.set(key, value);
    this.#count += 1;
    if (this.#count % MAX_SIZE > 0) return;
    this.#newest = new WeakMap();
    this.#maps.push(this.#newest);
  }
}
