import { isBytes, isDate } from './type-guards.ts';

/** Hashes and their sums stay below this number, so that adding two is exact. */
const HASH_RANGE = 2 ** 48;

const double = new DataView(new ArrayBuffer(8));

/** Two 32-bit multiplicative hashes. Detects accidental differences; not cryptographic. */
export class Hasher {
  #low = 0x1b873593;
  #high = 0x27d4eb2f;

  /** Below 2^48. */
  get hash(): number {
    return (finalizeHash(this.#high) >>> 16) * 2 ** 32 + finalizeHash(this.#low);
  }

  addNumber(number: number): void {
    double.setFloat64(0, number);
    this.#add(double.getInt32(0));
    this.#add(double.getInt32(4));
  }

  /** The hash does not depend on how the bytes are divided among calls. */
  addBytes(bytes: Uint8Array): void {
    // An iterator takes twice as long, and commands may be paused.
    for (let at = 0; at < bytes.length; at += 1) this.#add(bytes[at] ?? 0);
  }

  addText(text: string): void {
    this.#add(text.length);
    for (let at = 0; at < text.length; at += 1) this.#add(text.charCodeAt(at));
  }

  #add(word: number): void {
    const low = Math.imul(this.#low ^ word, 0x9e3779b1);
    const high = Math.imul(this.#high ^ word, 0x85ebca77);
    this.#low = low ^ (low >>> 15);
    this.#high = high ^ (high >>> 13);
  }
}

function finalizeHash(word: number): number {
  const product = Math.imul(word ^ (word >>> 16), 0xc2b2ae35);
  return (product ^ (product >>> 16)) >>> 0;
}

/** Combines two hashes, independent of order. */
export function addHashes(one: number, other: number): number {
  return (one + other) % HASH_RANGE;
}

/** Hashes a decoded value, ignoring the order of object fields. */
export function hashOf(value: unknown): number {
  const hasher = new Hasher();
  addValue(hasher, value);
  return hasher.hash;
}

function addValue(hasher: Hasher, value: unknown): void {
  hasher.addText(typeof value);
  if (typeof value === 'number' && !Number.isNaN(value)) hasher.addNumber(value);
  else if (typeof value !== 'object' || value === null) hasher.addText(String(value));
  else if (isDate(value)) hasher.addText(`date ${value.getTime()}`);
  else if (isBytes(value)) {
    hasher.addText(`bytes ${value.length}`);
    hasher.addBytes(value);
  } else if (Symbol.iterator in value) {
    const elements: Iterable<unknown> = Object(value);
    hasher.addText('[');
    for (const element of elements) addValue(hasher, element);
    hasher.addText(']');
  } else {
    hasher.addText('{');
    hasher.addNumber(Object.entries(value).map(hashOf).reduce(addHashes, 0));
  }
}
