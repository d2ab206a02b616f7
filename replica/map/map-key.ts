/** A key of a `ReplicatedMap`: a finite number, or a string of at most 16,000 characters. */
export type MapKey = string | number;

/** Orders keys: numbers first, ascending; then strings, by their UTF-16 code units. */
export function compareKeys(a: MapKey, b: MapKey): number {
  if (typeof a !== typeof b) return typeof a === 'number' ? -1 : 1;
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** The text that prefixes are matched against. A number has only the empty prefix. */
export function textOf(key: MapKey): string {
  return typeof key === 'string' ? key : '';
}
