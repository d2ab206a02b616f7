import { deepStrictEqual } from 'node:assert';
import { expect, it } from 'vitest';
import { fc, runs } from '../../dev/fixtures/fast-check.ts';
import { Timestamp } from '../time/timestamp.ts';
import { COMMAND_LIMITS, msgpackCodec } from './msgpack-codec.ts';
import { readValue } from './read-value.ts';

const { encode, decode, encodeItem, decodeItem, withSharing } = msgpackCodec;
const copying = withSharing({ sharedObjects: 'copy' });
const roundTrip = <T>(item: T): T => Object(decodeItem(encodeItem(item)));

/** Describes a value's contents and which of its objects are the same. */
function observe(value: unknown, numbers = new Map<object, number>()): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (numbers.has(value)) return `object ${numbers.get(value)}`;
  numbers.set(value, numbers.size);
  const entries = Object.entries(value).map(([key, part]) => [key, observe(part, numbers)]);
  return [value.constructor.name, value instanceof Date ? value.getTime() : null, entries];
}

const NEW_OBJECTS: readonly (() => object)[] = [
  () => ({}),
  () => [],
  () => ({ big: 2n ** 70n, text: '\ud83d', zero: -0, none: undefined }),
  () => new Date(5),
  () => new Date(Number.NaN),
  () => new Timestamp(1, 2),
  () => Buffer.of(1),
  () => Uint8Array.of(2),
];

/** Objects that refer to each other at random, with the keys that the decoder treats specially. */
const anyGraph = fc
  .tuple(
    fc.array(fc.constantFrom(...NEW_OBJECTS), { minLength: 1, maxLength: 100, size: 'max' }),
    fc.array(fc.tuple(fc.nat(), fc.nat(), fc.constantFrom('a', 'b', '7', '__proto__', '\ufeff')), {
      size: 'medium',
    }),
    fc.boolean(),
  )
  .map(([makers, edges, hasSpecialKeys]) => {
    const objects = makers.map((make) => make());
    for (const [from, to, key] of edges) {
      const [holder, value] = [from, to].map((at) => objects[at % objects.length]);
      if (Array.isArray(holder)) holder.push(value);
      else if (holder?.constructor === Object)
        Object.defineProperty(holder, hasSpecialKeys ? key : `_${from % 3}`, {
          value,
          enumerable: true,
          writable: true,
        });
    }
    return objects;
  });

it('restores shared objects and cycles, and writes them to the same bytes again', async () => {
  const property = fc.property(anyGraph, (item) => {
    const bytes = encodeItem(item).slice();
    const restored = decodeItem(bytes);
    deepStrictEqual(observe(restored), observe(item));
    deepStrictEqual(encodeItem(restored), bytes);
  });
  await fc.assert(property, runs(200));
});

it('numbers objects in the order of their bytes when containers are copied lazily', () => {
  const [date, bytes, record] = [new Date(1), Buffer.of(1), { a: 1 }];
  const item = [new Array(70_000).fill(0), [{}, record, date, bytes], bytes, date, record] as const;
  const [, inner, ...outer] = roundTrip(item);
  expect(inner).toEqual(item[1]);
  expect(outer.map((one) => inner.indexOf(one))).toEqual([3, 2, 1]);
});

it('writes a value without sharing as it would without references', () => {
  const empty = [Object.freeze([]), Object.freeze({}), Buffer.alloc(0)];
  const item = [NEW_OBJECTS.map((make) => make()), ...empty, ...empty];
  expect(encodeItem(item).slice()).toEqual(copying.encodeItem(item));
});

it('numbers the objects that follow a copy of an empty constant', () => {
  const [empty, last] = [Object.freeze([]), {}];
  const [a, b, ...rest] = roundTrip([empty, empty, last, last] as const);
  expect([a === b, rest[0] === rest[1]]).toEqual([false, true]);
});

it('restores a cycle of frozen objects', () => {
  const children: object[] = [];
  const parent = Object.freeze({ children, a: 1, b: 2, c: 3 });
  children.push(parent);
  Object.freeze(children);
  const restored = roundTrip(parent);
  expect(restored.children[0]).toBe(restored);
});

it('names an unsupported value inside a cycle', () => {
  const children: object[] = [];
  const parent = Object.freeze({ children, tags: new Set() });
  children.push(parent);
  expect(() => encodeItem(parent)).toThrow(/^tags: a Set/);
});

it('still copies shared objects in a command, and rejects a reference there', () => {
  const shared = {};
  const [a, b] = Object(decode(encode([shared, shared])));
  expect(a).not.toBe(b);
  expect(() => decode(encodeItem([shared, shared]))).toThrow('a key must be a string');
  const withTags = { ...COMMAND_LIMITS, hasTags: true };
  expect(() => readValue(encodeItem([shared, shared]), withTags)).toThrow('not have references');
});

it('numbers the objects of a container that is written without a copy', () => {
  const [first, last] = [{ a: 1 }, new Date(1)];
  const large = [first, ...new Array(70_000).fill(0), last, first];
  const restored = roundTrip([large, last, large] as const);
  expect(restored[0]).toEqual(large);
  expect(restored[0].at(-1)).toBe(restored[0][0]);
  expect(restored[1]).toBe(restored[0].at(-2));
  expect(restored[2]).toBe(restored[0]);
});
