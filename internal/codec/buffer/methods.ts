/** The `Buffer` methods in which the `buffer` package differs from Node.js, as Node.js has them. */

import { isBytes } from '../../type-guards.ts';
import { encodingOf, isEncoding, utf16le } from './encodings.ts';

/** An offset or length, in whose place many methods accept the name of an encoding. */
type Bound = number | string | undefined;
type Needle = string | number | Uint8Array;

/** Returns an integer from 0 to `max`, or throws. */
export function checkedOffset(value: unknown, max = Number.MAX_SAFE_INTEGER): number {
  if (typeof value !== 'number') throw new TypeError(`expected a number, got ${typeof value}`);
  if (Number.isInteger(value) && value >= 0 && value <= max) return value;
  throw new RangeError(`expected an integer from 0 to ${max}, got ${value}`);
}

function checkedBytes(value: unknown): Uint8Array {
  if (isBytes(value)) return value;
  throw new TypeError(`expected a Buffer or Uint8Array, got ${typeof value}`);
}

/** Splits the arguments `[first[, second]][, encoding]`. */
function boundsOf(
  all: readonly Bound[],
): [number | undefined, number | undefined, string | undefined] {
  const at = all.findIndex((one) => typeof one === 'string');
  const [first, second] = all.map((one, index) =>
    typeof one === 'string' || (at >= 0 && index > at) ? undefined : one,
  );
  return [first, second, all.find((one) => typeof one === 'string')];
}

function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const at = a.findIndex((byte, index) => byte !== b[index]);
  return Math.sign(at < 0 ? a.length - b.length : (a[at] ?? 0) - (b[at] ?? -1));
}

/** UTF-16 is found only at even offsets. Node.js rounds odd ones differently for text and bytes. */
function search(bytes: Uint8Array, value: Needle, rest: readonly Bound[], step: 1 | -1): number {
  const [offset = Number.NaN, limit = bytes.length, name] = boundsOf(rest);
  const isText = typeof value === 'string';
  const isNumber = typeof value === 'number';
  const needle = isText
    ? encodingOf(name).encode(value)
    : checkedBytes(isNumber ? Uint8Array.of(value) : value);
  const unit = !isNumber && isEncoding(name) && encodingOf(name) === utf16le ? 2 : 1;
  const aligned = (count: number): number => unit * Math.floor(count / unit);
  const end = Number.isFinite(limit) ? aligned(Math.min(Math.max(limit, 0), bytes.length)) : 0;
  let from = Number.isNaN(offset) ? (step > 0 ? 0 : end) : Math.trunc(offset) || 0;
  if (from < 0) from += isText ? aligned(bytes.length) : bytes.length;
  if (needle.length === 0) return Math.min(Math.max(from, 0), end);
  if (step > 0) from = Math.max(from, 0);
  if (needle.length < unit || needle.length + (step > 0 ? from : 0) > end) return -1;
  const units = needle.subarray(0, aligned(needle.length));
  const last = end - units.length;
  if (step > 0 && isText) from += unit - 1;
  for (let at = aligned(Math.min(from, last)); at >= 0 && at <= last; at += step * unit) {
    if (bytes[at] === units[0] && units.every((byte, index) => byte === bytes[at + index]))
      return at;
  }
  return -1;
}

function toText(this: Uint8Array, encoding?: string, start = 0, end = this.length): string {
  const bytes = this.subarray(Math.max(start, 0), Math.max(end, 0));
  return bytes.length === 0 ? '' : encodingOf(encoding).decode(bytes);
}

/** `copy` rounds down, and reads `NaN` and infinity as 0. */
function copyBound(value: number, max = Number.POSITIVE_INFINITY): number {
  const bound = Number.isFinite(value) ? Math.floor(value) : 0;
  if (bound >= 0 && bound <= max) return bound;
  throw new RangeError(`expected a number from 0 to ${max}, got ${value}`);
}

export const METHODS = {
  toString: toText,
  toLocaleString: toText,

  slice(this: Uint8Array, start?: number, end?: number): Uint8Array {
    return this.subarray(start, end);
  },

  equals(this: Uint8Array, other: unknown): boolean {
    return compareBytes(this, checkedBytes(other)) === 0;
  },

  compare(this: Uint8Array, other: unknown, ...bounds: (number | undefined)[]): number {
    const target = checkedBytes(other);
    const [targetStart = 0, targetEnd = target.length, start = 0, end = this.length] = bounds;
    const theirs = target.subarray(
      checkedOffset(targetStart),
      checkedOffset(targetEnd, target.length),
    );
    return compareBytes(
      this.subarray(checkedOffset(start), checkedOffset(end, this.length)),
      theirs,
    );
  },

  copy(this: Uint8Array, other: unknown, targetStart = 0, start = 0, end = this.length): number {
    const target = checkedBytes(other).subarray(copyBound(targetStart));
    const source = this.subarray(copyBound(start, this.length), copyBound(end));
    const copied = source.subarray(0, target.length);
    target.set(copied);
    return copied.length;
  },

  indexOf(this: Uint8Array, value: Needle, ...rest: Bound[]): number {
    return search(this, value, rest, 1);
  },

  lastIndexOf(this: Uint8Array, value: Needle, ...rest: Bound[]): number {
    return search(this, value, rest, -1);
  },

  includes(this: Uint8Array, value: Needle, ...rest: Bound[]): boolean {
    return search(this, value, rest, 1) >= 0;
  },

  write(this: Uint8Array, text: string, ...rest: Bound[]): number {
    const [offset = 0, length = this.length, name] = boundsOf(rest[0] === undefined ? [] : rest);
    const room = this.length - checkedOffset(offset, this.length);
    const maxBytes = Math.min(room, checkedOffset(length, this.length));
    const { encode, prefixBytes } = encodingOf(name || undefined);
    if (typeof text !== 'string') throw new TypeError(`expected a string, got ${typeof text}`);
    const bytes = encode(text);
    const written = bytes.subarray(0, prefixBytes?.(bytes, maxBytes) ?? maxBytes);
    this.set(written, offset);
    return written.length;
  },

  fill(this: Uint8Array, value: Needle, ...rest: Bound[]): Uint8Array {
    const given = rest[0] === undefined ? [] : rest;
    const [offset = 0, end = this.length, name] = boundsOf(given);
    let pattern: Uint8Array = isBytes(value)
      ? Uint8Array.from(value)
      : Uint8Array.of(Number(value));
    if (typeof value === 'string') {
      const encoded = encodingOf(name || undefined).encode(value);
      if (value !== '') pattern = encoded;
    }
    if (checkedOffset(offset) >= checkedOffset(end, this.length) && typeof rest[0] === 'number')
      return this;
    if (pattern.length === 0 && offset < end)
      throw new TypeError('the value to fill with has no bytes');
    for (let at = offset; at < end; at += 1)
      this[at] = pattern[(at - offset) % pattern.length] ?? 0;
    return this;
  },
};
