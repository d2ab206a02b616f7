import { isDeepStrictEqual } from 'node:util';
import { expect, it } from 'vitest';
import { Timestamp } from '../time/timestamp.ts';
import { msgpackCodec } from './msgpack-codec.ts';

const { decode, encodeItem, decodeItem } = msgpackCodec;
const hex = (text: string): Uint8Array => Buffer.from(text.replaceAll(' ', ''), 'hex');

it('accepts only the tag of a Buffer in a command', () => {
  expect(decode(encodeItem(Buffer.of(1)))).toStrictEqual(Buffer.of(1));
  expect(() => decode(encodeItem(2n ** 64n))).toThrow('a key must be a string');
  expect(() => decode(hex('81 00 01'))).toThrow('tag 0 is invalid');
  expect(() => decode(encodeItem({ '\ud83d': 1 }))).toThrow('a key must be a string');
});

it.each([
  ['an unknown tag', '81 08 c0', 'a key must be a string'],
  ['a tag beside another key', '82 00 c400 a161 01', 'a key must be a string'],
  ['a Buffer as a key', '81 8100c400 01', 'a key must be a string'],
  ['an oversized key', `81 8102 da3e83 22${'61'.repeat(16_001)}22 01`, 'a key must be a string'],
  ['nested tags', '81 00 81 00 c400', 'must not contain another'],
  ['nested content', '81 01 91 90', 'levels of nesting'],
  ['an undefined Buffer', '81 00 d40000', 'tag 0 is invalid'],
  ['a Buffer without bytes', '81 00 01', 'tag 0 is invalid'],
  ['a Timestamp without a field', '81 01 92 00 00', 'tag 1 is invalid'],
  ['JSON that is not a string', '81 02 a1 31', 'tag 2 is invalid'],
  ['invalid JSON', '81 02 a1 22', 'tag 2 is invalid'],
  ['an invalid Date with a time', '81 03 01', 'tag 3 is invalid'],
  ['a bigint without digits', '81 04 a1 2d', 'tag 4 is invalid'],
  ['a reference without a number', '91 81 05 c0', 'must name an earlier object'],
  ['a reference as the item', '81 05 00', 'must name an earlier object'],
  ['a reference to a later object', '92 81 05 01 90', 'must name an earlier object'],
  ['a negative reference', '91 81 05 ff', 'must name an earlier object'],
  ['a reference as a key', '81 810500 01', 'a key must be a string'],
  ['a note without numbers', '81 06 92 c6 00000000 90', 'tag 6 is invalid'],
  ['a note without an item', '81 06 92 c6 00000004 00000000', 'tag 6 is invalid'],
  ['a truncated note', '81 07 92', 'tag 7 is invalid'],
  ['a shared date without an ID', '81 07 92 c6 00000004 00000000 90', 'tag 7 is invalid'],
  ['a note inside an item', '91 81 06 92 c6 00000004 00000000 90', 'a key must be a string'],
  ['a missing frozen object', '81 06 92 c6 00000004 00000001 90', 'tag 6 must name'],
  ['frozen bytes', '81 06 92 c6 00000004 00000000 c40101', 'tag 6 must name'],
  [
    'a shared date that is an array',
    '81 07 92 c6 00000008 00000000 00000000 90',
    'must name a date',
  ],
  ['a truncated tag', '91 81', 'cannot fit'],
])('rejects %s', (_name, bytes, text) => {
  expect(() => decodeItem(hex(bytes))).toThrow(text);
});

it('rejects a Timestamp that it could not restore', () => {
  const time = Object.assign(new Timestamp(1, 2), { nanoseconds: '2' });
  expect(() => encodeItem({ time })).toThrow('time: a Timestamp whose fields are not numbers');
});

it('round-trips tagged values at the nesting limit, and in containers that are copied lazily', () => {
  let deep: unknown = { '\ufeff': new Timestamp(1, 2) };
  for (let depth = 1; depth < 1200; depth += 1) deep = [deep];
  const large = [new Array(70_000).fill(0), { '\ud83d': [Buffer.of(1)] }];
  const bytes = encodeItem(deep).slice();
  expect(encodeItem(decodeItem(bytes))).toEqual(bytes);
  expect(isDeepStrictEqual(decodeItem(encodeItem(large)), large)).toBe(true);
});

it.each([{}, { 0: new Uint8Array(1) }, { list: [{ 1: [0, 0, null] }] }])(
  'tells tagged values from the keys of %j',
  (other) => {
    const tags = [Buffer.alloc(64, 1), Buffer.alloc(65, 2), new Timestamp(-1, 5e8 + 1, 60)];
    const item = { tags, nested: { big: 2n ** 64n, none: null, date: new Date(1) }, other };
    expect(isDeepStrictEqual(decodeItem(encodeItem(item)), item)).toBe(true);
  },
);

it('restores a tagged value at the nesting limit without a tagged key', () => {
  let deep: unknown = Buffer.of(1);
  for (let depth = 0; depth < 1200; depth += 1) deep = { deep };
  const bytes = encodeItem(deep).slice();
  expect(encodeItem(decodeItem(bytes))).toEqual(bytes);
});

it('restores Buffers that share no memory with the snapshot or each other', () => {
  const bytes = encodeItem([Buffer.from('a'), Buffer.from('bc')]).slice();
  const buffers: Buffer[] = Object(decodeItem(bytes));
  bytes.fill(0);
  expect(buffers.map((one) => `${one} ${one.buffer.byteLength}`)).toEqual(['a 1', 'bc 2']);
});
