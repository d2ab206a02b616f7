import { expect, it } from 'vitest';
import { SnapshotLimit } from './disk-space.ts';

const DISK_BYTES = 64 * 2 ** 20;
const CHUNK_BYTES = 64 * 1024;

it('stops two concurrent snapshots before the disk is full', async () => {
  const disk = { device: 1, totalBytes: DISK_BYTES, freeBytes: DISK_BYTES };
  const measure = async () => ({ ...disk });
  const slow = new SnapshotLimit(measure);
  await slow.admit(1);
  const writeAll = async (limit: SnapshotLimit): Promise<void> => {
    for (;;) {
      await limit.admit(CHUNK_BYTES);
      disk.freeBytes -= CHUNK_BYTES;
    }
  };
  for (const limit of [new SnapshotLimit(measure), slow]) {
    await expect(writeAll(limit)).rejects.toMatchObject({ code: 'ERR_STORE_FULL' });
  }
  expect(disk.freeBytes).toBeGreaterThan(0);
});
