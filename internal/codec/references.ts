/**
 * Preserves the objects that a value contains more than once, including cycles. Every array, object,
 * date and byte array has a number: its position among them in the encoding, starting at 0. A later
 * occurrence is encoded as that number, so a value without sharing has no extra bytes.
 */

/** For this many objects, searching an array is faster than creating a `Map`. */
const MAX_LISTED = 64;
/** A `Map` throws beyond 2^24 entries. */
const MAX_MAP_SIZE = 2 ** 24;

/** Numbers the objects of one value. The encoder must visit them in the order of their bytes. */
export class ObjectNumbers {
  /** The first objects, until they move to `#map`. */
  readonly #listed: object[] = [];
  #map: Map<object, number> | null = null;
  readonly #fullMaps: Map<object, number>[] = [];
  #count = 0;

  /**
   * Returns the number of an object that is already encoded. Otherwise, gives it the next number and
   * returns -1. A frozen object is encoded again, because no command can modify it.
   */
  visit(value: object): number {
    const number = this.#find(value);
    if (number >= 0 && !Object.isFrozen(value)) return number;
    this.#add(value);
    return -1;
  }

  #find(value: object): number {
    if (this.#map === null) return this.#listed.indexOf(value);
    const number = this.#map.get(value);
    if (number !== undefined || this.#fullMaps.length === 0) return number ?? -1;
    return this.#fullMaps.find((map) => map.has(value))?.get(value) ?? -1;
  }

  #add(value: object): void {
    if (this.#map === null) {
      if (this.#listed.push(value) === MAX_LISTED)
        this.#map = new Map(this.#listed.map((one, number) => [one, number]));
    } else if (this.#map.set(value, this.#count).size === MAX_MAP_SIZE) {
      this.#fullMaps.push(this.#map);
      this.#map = new Map();
    }
    this.#count += 1;
  }
}
