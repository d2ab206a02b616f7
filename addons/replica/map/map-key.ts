import { throwInvalid } from '../../../internal/checks.ts';
import { MAX_KEY_LENGTH } from '../../../internal/codec/value-format.ts';

/**
 * A key of a `ReplicatedMap`: a finite number, or a string of at most 16,000 characters.
 *
 * @experimental
 */
export type MapKey = string | number;

/** Sorts before every key. */
export const BEFORE_ALL_KEYS = Number.NEGATIVE_INFINITY;

/** Validates a key. Throws `ERR_INVALID_ARGUMENT` if it is invalid. */
export function parseKey(name: string, key: unknown): MapKey {
  if (typeof key === 'string' && key.length <= MAX_KEY_LENGTH) return key;
  // A `Map` turns the key -0 into 0, and watches must report the same key.
  if (typeof key === 'number' && Number.isFinite(key)) return key === 0 ? 0 : key;
  return throwInvalid(
    name,
    `a finite number or a string of at most ${MAX_KEY_LENGTH} characters`,
    key,
  );
}

/** Orders keys: numbers first, ascending; then strings, by their UTF-16 code units. */
export function compareKeys(a: MapKey, b: MapKey): number {
  if (typeof a !== typeof b) return typeof a === 'number' ? -1 : 1;
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** Returns the text that prefixes are matched against. Numbers match only the empty prefix. */
export function textOf(key: MapKey): string {
  return typeof key === 'string' ? key : '';
}
