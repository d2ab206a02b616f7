import { expect, it } from 'vitest';
import { writeValue } from '../../../internal/codec/write-value.ts';
import { encodeChunks, encodeFrame, LONG_BYTES } from '../protocol/frames.ts';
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
