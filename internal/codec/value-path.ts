/** Names a place in a value for error messages, as in `set[1].tags`. */

/** Limits on the path segments, and the characters per key, shown in an error message. */
const MAX_SHOWN_SEGMENTS = 12;
const SHOWN_KEY_LENGTH = 40;

/** The keys and indexes that lead from a value to one of its parts. */
export type Path = readonly (string | number)[];

function formatSegment(key: string | number): string {
  if (typeof key === 'number') return `[${key}]`;
  const shown = key.slice(0, SHOWN_KEY_LENGTH);
  return /^[a-z_$][\w$]*$/i.test(shown) ? `.${shown}` : `[${JSON.stringify(shown)}]`;
}

/** Returns '' for the value itself. */
export function formatPath(path: Path): string {
  const shown = path.slice(0, MAX_SHOWN_SEGMENTS).map(formatSegment).join('').replace(/^\./, '');
  return path.length > MAX_SHOWN_SEGMENTS ? `${shown}...` : shown;
}

/** One occurrence of an object in a value. */
export interface Place {
  readonly object: object;
  /** True if the object has occurred before. */
  readonly isRepeat: boolean;
  path(): Path;
}

/** Yields each place that holds an object, in the order of their encoding. */
export function* placesIn(
  value: unknown,
  path = (): Path => [],
  seen = new Set<object>(),
): Generator<Place, void> {
  if (typeof value !== 'object' || value === null) return;
  const isRepeat = seen.has(value);
  seen.add(value);
  yield { object: value, isRepeat, path };
  if (isRepeat || ArrayBuffer.isView(value)) return;
  for (const [key, part] of Array.isArray(value) ? value.entries() : Object.entries(value)) {
    if (typeof part === 'object') yield* placesIn(part, () => [...path(), key], seen);
  }
}
