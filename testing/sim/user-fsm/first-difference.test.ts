import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { firstDifference, formatBytes, formatResult } from './first-difference.ts';

const differ = (a: Uint8Array, b: Uint8Array) => firstDifference(a, b, 'on n1', 'on n2');
const json = (value: unknown) => utf8(JSON.stringify(value));

describe('firstDifference', () => {
  it('reports the path of a difference in JSON and msgpack', () => {
    const a = { users: [{ id: 1 }, { id: 2 }] };
    const b = { users: [{ id: 1 }, { id: 3 }] };
    expect(differ(json(a), json(b))).toBe('users[1].id: 2 on n1, 3 on n2');
    const [x, y] = [a, b].map((value) => msgpackCodec.encode(value));
    expect(differ(x ?? json(a), y ?? json(b))).toBe('users[1].id: 2 on n1, 3 on n2');
  });

  it('reports a missing value', () => {
    expect(differ(json({ a: 1, b: [2] }), json({ a: 1 }))).toBe('b: [2] on n1, nothing on n2');
  });

  it('reports when only the order differs', () => {
    expect(differ(json({ a: 1, b: 2 }), json({ b: 2, a: 1 }))).toBe(
      'the same keys in a different order: ["a","b"] on n1, ["b","a"] on n2',
    );
    expect(differ(json({ q: [1, 2] }), json({ q: [2, 1] }))).toBe(
      'q, the same items in a different order: [1,2] on n1, [2,1] on n2',
    );
  });

  it('shows the context around the first difference in text and binary data', () => {
    expect(differ(utf8('one two three'), utf8('one two four'))).toBe(
      'byte 8: "one two three" on n1, "one two four" on n2',
    );
    expect(differ(Uint8Array.of(0, 1, 2), Uint8Array.of(0, 1))).toBe(
      'byte 2: "02" on n1, "the end of 2 bytes" on n2',
    );
  });
});

describe('formatBytes', () => {
  it('formats bytes as JSON, text or hex and truncates long values', () => {
    expect(formatBytes(json({ op: 'set' }))).toBe('{"op":"set"}');
    expect(formatBytes(msgpackCodec.encode({ op: 'set' }))).toBe('{"op":"set"}');
    expect(formatBytes(utf8('hello'))).toBe('"hello"');
    expect(formatBytes(Uint8Array.of(0xff, 0))).toBe('ff 00');
    expect(formatBytes(null)).toBe('no bytes');
    expect(formatBytes(utf8('x'.repeat(100)))).toHaveLength(63);
  });
});

it('formats results identically regardless of byte array class and key order', () => {
  const text = formatResult({ b: Buffer.of(1, 2), a: 3n, c: new Error('no') });
  expect(text).toBe('{"a":"3","b":[1,2],"c":"Error: no"}');
  expect(formatResult({ a: 3n, c: new Error('no'), b: Uint8Array.of(1, 2) })).toBe(text);
  const circle: { b: number; a?: unknown } = { b: 1 };
  circle.a = circle;
  expect(formatResult(circle)).toBe('a non-serializable value');
});
