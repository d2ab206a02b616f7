import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { commands } from '../../dev/fixtures/store/lmdb-blocks.ts';
import { BlockBuffers, MAX_SPARE_BUFFERS } from './block-buffers.ts';
import { encodeBatch, MAX_BLOCK_BYTES } from './log-block.ts';

it('keeps a bounded number of buffers, and lends each to one block at a time', () => {
  const buffers = new BlockBuffers();
  const takeMany = () => Array.from({ length: MAX_SPARE_BUFFERS + 5 }, () => buffers.take(50_000));
  for (const bytes of takeMany()) buffers.recycle(bytes.fill(1));
  const taken = takeMany();
  expect(taken.filter((bytes) => bytes[0] === 1)).toHaveLength(MAX_SPARE_BUFFERS);
  expect(new Set(taken.map(({ buffer }) => buffer)).size).toBe(taken.length);
});

it('leaves its spare buffers to the garbage collector, and then collects new ones', async () => {
  setFlagsFromString('--expose-gc');
  const buffers = new BlockBuffers();
  buffers.recycle(buffers.take(50_000).fill(1));
  // A weak reference keeps its target until the end of the turn.
  await setImmediate();
  runInNewContext('gc')();
  const bytes = buffers.take(50_000);
  expect(bytes[0]).toBe(0);
  buffers.recycle(bytes.fill(2));
  expect(buffers.take(50_000)[0]).toBe(2);
});

it.each([100, 5000, 70_000])('does not reuse the memory of a block of %i bytes', (size) => {
  const buffers = new BlockBuffers();
  buffers.recycle(buffers.take(size).fill(1));
  expect(buffers.take(50_000)[0]).toBe(0);
});

it('leaves none of the old content of a buffer in a block', () => {
  const logs = commands(1, 3);
  const takeUsed = (size: number) => new Uint8Array(size).fill(0xff);
  expect(encodeBatch(logs, MAX_BLOCK_BYTES, takeUsed)).toEqual(encodeBatch(logs));
});
