import { expect, it } from 'vitest';
import { concatBytes } from '../../internal/bytes.ts';
import { msgpackCodec } from '../../internal/codec/msgpack-codec.ts';
import { ItemDigest } from './item-digest.ts';
import { FrameWriter } from './item-frames.ts';

function bytesOf(...items: unknown[]): Uint8Array {
  const frames = new FrameWriter(msgpackCodec);
  for (const item of items) frames.add(item);
  return new Uint8Array(Buffer.concat([...frames.end()]));
}

function hashOf(bytes: Uint8Array, chunkBytes = bytes.length): number | null {
  const digest = new ItemDigest(msgpackCodec);
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    const chunk = bytes.slice(at, at + chunkBytes);
    digest.add(chunk);
    chunk.fill(0);
  }
  return digest.hash;
}

const account = { balance: 0 };
const shared = bytesOf(1, [account, account], 2);

it('tells a difference in sharing from a difference in values', () => {
  const isEqual = (...items: unknown[]) => hashOf(bytesOf(...items)) === hashOf(shared);
  expect(isEqual(1, [account, { ...account }], 2)).toBe(true);
  expect(isEqual(1, [account, { balance: 1 }], 2)).toBe(false);
  expect(isEqual(2, [account, account], 1)).toBe(false);
  expect(isEqual(1, [account, account], 2, 2)).toBe(false);
});

it('does not depend on how the bytes are divided', () => {
  const hashes = Array.from(shared, (_, at) => hashOf(shared, at + 1));
  expect([...new Set(hashes)]).toEqual([expect.any(Number)]);
});

it.each([
  ['a truncated list', shared.subarray(0, -1)],
  ['trailing bytes', concatBytes([shared, Uint8Array.of(0)])],
  ['another format', shared.with(0, 2)],
  ['an oversized item', shared.with(1, 0xff)],
  ['an item of another codec', Uint8Array.of(1, 0, 0, 0, 2, 0x81, 5, 0, 0, 0, 0)],
])('has no hash for %s', (_, bytes) => {
  expect([hashOf(bytes), hashOf(bytes, 1)]).toEqual([null, null]);
});
