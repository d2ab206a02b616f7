import { expect, it } from 'vitest';
import { firstOf } from '../../../dev/fixtures/behavior.ts';
import { Sized } from '../../../dev/fixtures/small-disk.ts';
import { KIB, MIB, startOnDisks } from '../../../dev/fixtures/small-disk-cluster.ts';

// After `cp -a` on XFS, an LMDB file shares its blocks with the copy.
it('keeps a full follower running although its free pages take new space', async () => {
  const { time, others, diskOf, send, failures } = await startOnDisks(
    [64, 64, 64].map((mib) => mib * MIB),
  );
  const [full] = firstOf(others, 1);
  const disk = diskOf(full);
  await send(Sized.Add, 100);
  disk.totalBytes = 2 * MIB;
  disk.otherBytes = disk.freeBytes - 200 * KIB;
  disk.reusableBytes = MIB;
  await time.pass(11_000);
  expect(await send(Sized.Rewrite, 200)).toMatchObject({ refusal: null });
  expect(failures()).toEqual([]);
  expect(disk.freeBytes).toBeLessThan(64 * KIB);
});
