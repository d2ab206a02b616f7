import { serialize } from 'node:v8';
import { expect, it } from 'vitest';
import { isSameV8Value } from './v8-values.ts';

/** Rewrites the integer 7 (tag `I`, in zigzag encoding) as the double 7 (tag `N`). */
function withDouble(bytes: Buffer): Buffer {
  const at = bytes.indexOf(Buffer.of(0x49, 14));
  const double = new Uint8Array(Float64Array.of(7).buffer);
  return Buffer.concat([bytes.subarray(0, at), Buffer.from('N'), double, bytes.subarray(at + 2)]);
}

it('accepts a whole number that one thread wrote as a double', () => {
  const bytes = serialize([{ v8Price: 7 }, Buffer.from('data')]);
  const rewritten = withDouble(bytes);
  expect(rewritten).toHaveLength(bytes.length + 7);
  expect(isSameV8Value(bytes, rewritten)).toBe(true);
  expect(isSameV8Value(rewritten, bytes)).toBe(true);
});

const shared = {};

it.each<[string, unknown, unknown]>([
  ['a number', { a: 1 }, { a: 1.5 }],
  ['a missing property', { a: 1, b: 2 }, { a: 1 }],
  ['order', new Set([1, 2]), new Set([2, 1])],
  ['sharing', [shared, shared], [{}, {}]],
  ['a buffer', Buffer.of(1), Buffer.of(2)],
])('rejects values that differ in %s', (_, one, other) => {
  expect(isSameV8Value(serialize(one), serialize(other))).toBe(false);
});

it('rejects anything but exactly one value', () => {
  const followedBy = (value: number) => Buffer.concat([serialize('same'), serialize(value)]);
  expect(isSameV8Value(followedBy(1), followedBy(2))).toBe(false);
  expect(isSameV8Value(serialize('same'), serialize('same').subarray(0, 4))).toBe(false);
});
