import { expect, it } from 'vitest';
import { Sized } from '../../../dev/fixtures/small-disk.ts';
import { KIB, MIB, startOnDisks } from '../../../dev/fixtures/small-disk-cluster.ts';

const BUDGET_BYTES = 256 * KIB;

/** Starts a server that has compacted its log this many times. */
async function compacted(times: number, gapMs = 0) {
  const cluster = await startOnDisks([64 * MIB], { maxLogBytes: BUDGET_BYTES });
  const { time, leader, send, diskOf } = cluster;
  for (let count = 0; count < times; count += 1) {
    await time.pass(gapMs);
    await send(Sized.Rewrite, 1);
    await time.result(leader.raft.snapshot());
  }
  return { time, disk: diskOf(leader) };
}

it('frees the space of a single compaction at once', async () => {
  expect((await compacted(1)).disk.recycledBytes).toBe(0);
});

it('lets a busy log recycle its budget, until it is idle', async () => {
  const { time, disk } = await compacted(2);
  expect(disk.recycledBytes).toBe(BUDGET_BYTES);
  await time.pass(130_000);
  expect(disk.recycledBytes).toBe(0);
});

it.each([
  [90_000, BUDGET_BYTES],
  [125_000, 0],
])('with compactions %i ms apart, recycles %i bytes until the next', async (gapMs, bytes) => {
  const { time, disk } = await compacted(2, gapMs);
  await time.pass(90_000);
  expect(disk.recycledBytes).toBe(bytes);
});

it('stops recycling when space is short', async () => {
  const { time, disk } = await compacted(2);
  disk.otherBytes = 56 * MIB;
  await time.pass(11_000);
  expect(disk.recycledBytes).toBe(0);
});
