/** msgpackr's extensions cannot be removed, so this file runs in its own process. */
import { addExtension, pack } from 'msgpackr';
import { expect, it } from 'vitest';
import { msgpackCodec } from './msgpack-codec.ts';

const { encode, decode, encodeItem } = msgpackCodec;
const TIMES_MS = [
  0,
  1,
  999,
  1000,
  -1,
  -1000,
  2 ** 32 * 1000 - 1,
  2 ** 32 * 1000,
  8.64e15,
  -8.64e15,
];
const VALUES = [
  ...TIMES_MS.map((timeMs) => new Date(timeMs)),
  ...[0, 255, 256, 65_535, 65_536].map((size) => Buffer.alloc(size, 'bytes')),
  // Containers after the first 65,536 elements are encoded through an extension.
  [Array.from({ length: 65_536 }, () => 0), [1]],
];
const EXPECTED = VALUES.map((value) => pack(value).toString('hex'));
const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex');

it.each([Date, Uint8Array, Buffer, Object])(
  "writes msgpackr's own bytes although the application has an extension for %o",
  (Class) => {
    addExtension({ Class, write: () => 'replaced' });
    expect(VALUES.map((value) => hexOf(encodeItem(value)))).toEqual(EXPECTED);
    expect(VALUES.map((value) => hexOf(encode(value)))).toEqual(EXPECTED);
  },
);

it('refuses to decode or snapshot only the values whose decoder the application has replaced', () => {
  addExtension({ type: 0, read: (value) => value });
  expect(() => decode(encode([undefined, 1]))).toThrow("replaced msgpackr's extension type 0");
  expect(() => encodeItem([undefined])).toThrow('extension type 0');
  expect(decode(encodeItem(new Date(5)))).toEqual(new Date(5));
  addExtension({ type: 255, unpack: () => 'a time' });
  expect(() => decode(encode(new Date(5)))).toThrow("replaced msgpackr's extension type 255");
  expect(() => encodeItem([new Date(5)])).toThrow('extension type 255');
  expect(decode(encodeItem({ a: [1] }))).toEqual({ a: [1] });
});
