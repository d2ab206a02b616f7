import { assert } from '../assert.ts';
import { isNodeJS } from '../is-node-js.ts';

/** Engines store typed arrays up to this size inline, and a native call would move them out. */
export const LARGEST_INLINE_BYTES = 64;

const nativeCopy = isNodeJS() ? (globalThis.Buffer?.prototype.copy ?? null) : null;

/**
 * Copies `from`, between `start` and `end`, to position `at` of `to`. Unlike `set`, it needs no view
 * of the range, which would cost more than a small copy.
 */
export function copyRange(
  from: Uint8Array,
  start: number,
  end: number,
  to: Uint8Array,
  at: number,
): void {
  const length = end - start;
  assert(end <= from.length && at + length <= to.length, 'a copy is out of bounds');
  if (length === from.length) to.set(from, at);
  else if (to.length <= LARGEST_INLINE_BYTES) {
    for (let i = 0; i < length; i += 1) to[at + i] = from[start + i] ?? 0;
  } else if (nativeCopy === null) to.set(from.subarray(start, end), at);
  else nativeCopy.call(from, to, at, start, end);
}
