import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { beforeEach, expect, it } from 'vitest';
import { RELEASED_BYTE } from '../../dev/fixtures/released-blocks.ts';
import { Block, MAX_REUSED_BYTES, MAX_SPARE_BYTES, MIN_BLOCK_BYTES } from './block-pool.ts';

async function collectGarbage() {
  setFlagsFromString('--expose-gc');
  // A weak reference keeps its target until the end of the turn.
  await setImmediate();
  runInNewContext('gc')();
}

const wasReused = (block: Block) => block.bytes[0] === RELEASED_BYTE;

beforeEach(collectGarbage);

it.each([
  [0, MIN_BLOCK_BYTES],
  [MIN_BLOCK_BYTES, MIN_BLOCK_BYTES],
  [MIN_BLOCK_BYTES + 1, 2 * MIN_BLOCK_BYTES],
  [MAX_REUSED_BYTES, MAX_REUSED_BYTES],
  [MAX_REUSED_BYTES + 1, MAX_REUSED_BYTES + 1],
])('lends, for %i bytes, a block of %i', (minBytes, sizeBytes) => {
  expect(new Block(minBytes).bytes.length).toBe(sizeBytes);
});

it.each([8193, 16_400, 65_536, 65_537, 530_000])('fits %i bytes tightly on request', (minBytes) => {
  const { length } = new Block(minBytes, 'tight').bytes;
  expect(length).toBeGreaterThanOrEqual(minBytes);
  expect(length).toBeLessThan((minBytes * 17) / 16);
});

it('reuses memory only after its last user has released it', () => {
  const block = new Block(100);
  const { bytes } = block;
  block.retain();
  block.release();
  expect(new Block(100).bytes === bytes).toBe(false);
  block.release();
  expect(new Block(100).bytes === bytes).toBe(true);
  expect(new Block(100).bytes === bytes).toBe(false);
});

it('throws on any use of a released block, even once its memory is lent again', () => {
  const block = new Block(100);
  block.release();
  const next = new Block(100);
  for (const use of [() => block.bytes, () => block.retain(), () => block.release()]) {
    expect(use).toThrow('a block was used after its release');
  }
  expect(next.isReleased).toBe(false);
});

it('keeps a bounded amount of memory', () => {
  const sizeBytes = MAX_SPARE_BYTES / 8;
  const takeMany = () => Array.from({ length: 10 }, () => new Block(sizeBytes));
  for (const block of takeMany()) block.release();
  expect(takeMany().filter(wasReused)).toHaveLength(8);
});

it('gives up spares of another size when it is full', () => {
  for (const block of [new Block(MAX_REUSED_BYTES), new Block(MAX_REUSED_BYTES)]) block.release();
  new Block(100).release();
  expect(wasReused(new Block(100))).toBe(true);
  expect(wasReused(new Block(MAX_REUSED_BYTES))).toBe(false);
});

it('does not keep a huge block', () => {
  new Block(MAX_REUSED_BYTES + 1).release();
  expect(wasReused(new Block(MAX_REUSED_BYTES + 1))).toBe(false);
});

it('leaves its spares to the garbage collector, and then keeps new ones', async () => {
  new Block(100).release();
  await collectGarbage();
  const block = new Block(100);
  expect(wasReused(block)).toBe(false);
  block.release();
  expect(wasReused(new Block(100))).toBe(true);
});
