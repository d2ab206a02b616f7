import { expect, it } from 'vitest';
import { needs } from '../../../dev/fixtures/needs.ts';
import { writeValue } from '../../../internal/codec/write-value.ts';
import { assertBytes } from '../../../internal/validators.ts';
import {
  encodeChunks,
  encodeFrame,
  FrameReader,
  freeFrameOf,
  LONG_BYTES,
} from '../protocol/frames.ts';
import { encodeBody, encodeOwnedBytes } from './bodies.ts';

const SIZES = [0, 300, LONG_BYTES - 3, LONG_BYTES - 1, LONG_BYTES, 1_000_001];

it.each(SIZES)('encodes a response of %i bytes as msgpackr does', (size) => {
  const bytes = new Uint8Array(Buffer.alloc(size, 'abcdefg'));
  const body = encodeBody(bytes);
  const expected = Buffer.from(writeValue(body, { maxDepth: 1, maxElements: 100 }));
  const copied = encodeFrame({ id: 1, kind: 0, body });
  const owned = Buffer.concat(encodeChunks({ id: 1, kind: 0, body: encodeOwnedBytes(bytes) }));
  expect(expected.equals(copied.subarray(9))).toBe(true);
  expect(owned.equals(copied)).toBe(true);
});

it.each(SIZES)('encodes a request that ends in %i bytes as msgpackr does', (size) => {
  const request = { stream: 'name', bytes: new Uint8Array(Buffer.alloc(size, 'abcdefg')) };
  const expected = Buffer.from(writeValue(request, { maxDepth: 2, maxElements: 100 }));
  expect(expected.equals(encodeBody(request))).toBe(true);
});

it.for([true, false])('frees a frame only if its chunks were owned: %s', (ownsChunks, context) => {
  needs(context, 'ArrayBuffer transfer');
  const frame = encodeFrame({ id: 1, kind: 0, body: new Uint8Array(LONG_BYTES) });
  const reader = new FrameReader(() => frame.length, undefined, ownsChunks);
  reader.push(frame.slice(0, 9));
  expect([...reader.take()]).toEqual([]);
  reader.push(frame.slice(9));
  const body = assertBytes('body', [...reader.take()][0]?.body);
  freeFrameOf(body);
  expect(body.length).toBe(ownsChunks ? 0 : LONG_BYTES);
});
