/** msgpackr's extensions cannot be removed, so this file runs in its own process. */
import { addExtension } from 'msgpackr';
import { expect, it } from 'vitest';
import { msgpackCodec } from './msgpack-codec.ts';

const { encode, decode, encodeItem } = msgpackCodec;
const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex');
/** Logs and snapshots store these bytes, so they must not follow a change in msgpackr. */
const CASES: readonly (readonly [value: unknown, hex: string])[] = [
  [new Date(0), 'd6ff00000000'],
  [new Date(1), 'd7ff003d090000000000'],
  [new Date(999), 'd7ffee2e1f0000000000'],
  [new Date(1000), 'd6ff00000001'],
  [new Date(-1), 'c70cff3b8b87c0ffffffffffffffff'],
  [new Date(-1000), 'c70cff00000000ffffffffffffffff'],
  [new Date(2 ** 32 * 1000 - 1), 'd7ffee2e1f00ffffffff'],
  [new Date(2 ** 32 * 1000), 'c70cff000000000000000100000000'],
  [new Date(8.64e15), 'c70cff00000000000007dba8218000'],
  [new Date(-8.64e15), 'c70cff00000000fffff82457de8000'],
  [new Uint8Array(), 'c400'],
  [Buffer.alloc(255, 7), `c4ff${'07'.repeat(255)}`],
  [Buffer.alloc(256, 7), `c50100${'07'.repeat(256)}`],
  [Buffer.alloc(65_535, 7), `c5ffff${'07'.repeat(65_535)}`],
  [Buffer.alloc(65_536, 7), `c600010000${'07'.repeat(65_536)}`],
  // Containers after the first 65,536 elements are encoded through an extension.
  [[Array.from({ length: 65_536 }, () => 0), [1]], `92dd00010000${'00'.repeat(65_536)}9101`],
];

it('decodes the stored form of every date', () => {
  for (const [value, hex] of CASES) {
    if (value instanceof Date) expect(decode(Buffer.from(hex, 'hex'))).toEqual(value);
  }
});

it.each([Date, Uint8Array, Buffer, Object])(
  'writes the same bytes although the application has an extension for %o',
  (Class) => {
    addExtension({ Class, write: () => 'replaced' });
    for (const [value, hex] of CASES) {
      for (const write of [encode, encodeItem])
        expect(hexOf(write(value))).toBe(Buffer.isBuffer(value) ? `8100${hex}` : hex);
    }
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
