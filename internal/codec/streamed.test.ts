import { encode as referenceEncode } from '@msgpack/msgpack';
import { expect, it } from 'vitest';
import { bytesEqual } from '../bytes.ts';
import { msgpackCodec } from './msgpack-codec.ts';

const listOf = (length: number): unknown[] => Array.from({ length }, (_, at) => at);
const objectOf = (size: number) => Object.fromEntries(listOf(size).map((at) => [`k${at}`, at]));

it.each([
  ['an array', listOf(65_537)],
  ['an object with a 16-bit size', objectOf(32_769)],
  ['an object with a 32-bit size', objectOf(65_536)],
])('writes %s as plain msgpack, without copying it', (_, large) => {
  const value = { before: [1], large, after: [2] };
  expect(bytesEqual(msgpackCodec.encode(value), referenceEncode(value))).toBe(true);
});

it('reports the path of an unsupported value in a container that it does not copy', () => {
  const list = [...listOf(65_537), { tags: new Set() }];
  const byID = { ...objectOf(32_769), list };
  expect(() => msgpackCodec.encodeItem({ byID })).toThrow('byID.list[65537].tags: a Set');
});
