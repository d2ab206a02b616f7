/**
 * A `WeakMap` slows down sharply beyond 2^21 entries, because V8 has no more hashes. A `Map` grows
 * in one step, which blocks the event loop for longer the larger it is.
 */
const MAX_SIZE = 2 ** 20;

/** A map with millions of objects as its keys. */
export class LargeMap<Value> {
  readonly #isWeak: boolean;
  readonly #maps: (WeakMap<object, Value> | Map<object, Value>)[] = [];
  #count = 0;

  /** @param isWeak lets the keys be collected, which is slower */
  constructor(isWeak: boolean) {
    this.#isWeak = isWeak;
  }

  get(key: object): Value | undefined {
    for (const map of this.#maps) {
      const value = map.get(key);
      if (value !== undefined) return value;
    }
    return undefined;
  }

  /** Adds a key that the map does not have. */
  add(key: object, value: Value): void {
    if (this.#count % MAX_SIZE === 0) this.#maps.push(this.#isWeak ? new WeakMap() : new Map());
    this.#maps.at(-1)?.set(key, value);
    this.#count += 1;
  }
}
