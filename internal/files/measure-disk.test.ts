import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { SnapshotLimit } from './disk-space.ts';
import { measureDisk } from './measure-disk.ts';

const MIB = 2 ** 20;
const real = await fs.statfs(tmpdir());
const directory = await fs.stat(tmpdir());
let device = -1;

/** Makes every path lie on a new file system with this `statfs`. */
function onNewDisk(statfs: () => Promise<Partial<typeof real>>) {
  device -= 1;
  vi.spyOn(fs, 'stat').mockResolvedValue(Object.assign(directory, { dev: device }));
  const spy = vi
    .spyOn(fs, 'statfs')
    .mockImplementation(async () => ({ ...real, ...(await statfs()) }));
  syncBuiltinESMExports();
  return spy;
}

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

describe('measureDisk', () => {
  it('measures a disk, even under fake timers', async () => {
    vi.useFakeTimers();
    expect(await measureDisk(tmpdir())).toMatchObject({ totalBytes: real.blocks * real.frsize });
    expect(vi.getTimerCount()).toBe(0);
  });

  it.each([
    ['fails', () => Promise.reject(new Error('ENOSYS'))],
    ['reports no size', async () => ({ blocks: 0, bavail: 0 })],
    ['reports no free space, although writes work', async () => ({ bavail: 0 })],
  ])('knows nothing if statfs %s', async (_, statfs) => {
    onNewDisk(statfs);
    expect(await measureDisk(tmpdir())).toBeNull();
  });

  it('counts blocks in their own size, not in the size of a transfer', async () => {
    onNewDisk(async () => ({ bsize: MIB, frsize: 1000, blocks: 9, bavail: 2 }));
    expect(await measureDisk(tmpdir())).toMatchObject({ totalBytes: 9000, freeBytes: 2000 });
  });

  it('counts blocks in bsize where there is no frsize, as on Bun', async () => {
    onNewDisk(async () => ({ bsize: 1000, frsize: undefined as never, blocks: 9, bavail: 2 }));
    expect(await measureDisk(tmpdir())).toMatchObject({ totalBytes: 9000, freeBytes: 2000 });
  });

  it('believes that a disk has filled', async () => {
    const counts = [1, 0];
    onNewDisk(async () => ({ bavail: counts.shift() ?? 0 }));
    await measureDisk(tmpdir());
    expect(await measureDisk(tmpdir())).toMatchObject({ freeBytes: 0 });
  });

  it('believes that a disk was full from the start, if a write fails', async () => {
    vi.spyOn(fs, 'writeFile').mockRejectedValue(Object.assign(new Error(), { code: 'ENOSPC' }));
    onNewDisk(async () => ({ bavail: 0 }));
    expect(await measureDisk(tmpdir())).toMatchObject({ freeBytes: 0 });
  });

  it('gives up on a statfs that hangs, and blocks no second thread', async () => {
    const { promise, resolve } = Promise.withResolvers<object>();
    const statfs = onNewDisk(() => promise);
    expect(await measureDisk('hung', 1)).toBeNull();
    expect(await measureDisk('hung', 1)).toBeNull();
    expect(statfs).toHaveBeenCalledOnce();
    resolve({});
    await vi.waitFor(async () => expect(await measureDisk('hung')).not.toBeNull());
  });
});

describe('SnapshotLimit', () => {
  /** Writes until the limit refuses, while the log takes `logBytes` for each write. */
  async function fill(freeBytes: number, chunkBytes: number, logBytes = 0) {
    const disk = { device: 1, totalBytes: 1000 * MIB, freeBytes };
    const limit = new SnapshotLimit(async () => disk);
    const refusal = async () => {
      for (;;) {
        await limit.admit(chunkBytes);
        disk.freeBytes -= chunkBytes + logBytes;
      }
    };
    await expect(refusal()).rejects.toMatchObject({ code: 'ERR_STORE_FULL' });
    return disk.freeBytes;
  }

  it('leaves 4 MiB, or half of less', async () => {
    expect(await fill(100 * MIB, MIB)).toBe(4 * MIB);
    expect(await fill(MIB, 1024)).toBe(MIB / 2);
  });

  it('notices that the log grows meanwhile', async () => {
    expect(await fill(100 * MIB, MIB / 4, MIB / 4)).toBeGreaterThan(3 * MIB);
  });

  it('allows everything if the space is unknown', async () => {
    await expect(new SnapshotLimit(async () => null).admit(1e15)).resolves.toBeUndefined();
  });
});
