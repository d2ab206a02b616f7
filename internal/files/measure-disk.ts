// biome-ignore lint/style/noRestrictedImports: node-file-system.ts imports this file, and the probe need not be durable.
import { stat, statfs, unlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { systemClock } from '../time/clock.ts';
import { unstoppableTimers } from '../time/wait.ts';
import type { DiskSpace } from './disk-space.ts';
import { FILE_MODE } from './modes.ts';

const TIMEOUT_MS = 5000;
const PROBE_BYTES = 64 * 1024;

/** The paths whose last measurement is overdue. Another call would only block another thread. */
const hungPaths = new Set<string>();
/** For each device, whether 0 free bytes means that. Some file systems always report 0. */
const reportsFreeSpace = new Map<number, boolean>();

async function isReallyFull(directory: string): Promise<boolean> {
  const path = join(directory, 'space-probe');
  try {
    await writeFile(path, new Uint8Array(PROBE_BYTES), { mode: FILE_MODE });
    return false;
  } catch (error) {
    return Object(error).code === 'ENOSPC';
  } finally {
    await unlink(path).catch(() => {});
  }
}

/** Returns the size of a file system and its free space, as it reports them. */
export async function reportedSpace(path: string): Promise<Omit<DiskSpace, 'device'>> {
  // Bun has no `frsize`.
  const { blocks, bavail, bsize, frsize = bsize } = await statfs(path);
  return { totalBytes: blocks * frsize, freeBytes: bavail * frsize };
}

async function readDisk(path: string): Promise<DiskSpace | null> {
  const { dev: device } = await stat(path);
  const space = await reportedSpace(path);
  if (!(space.totalBytes > 0)) return null;
  if (space.freeBytes > 0) reportsFreeSpace.set(device, true);
  else if (!reportsFreeSpace.has(device)) reportsFreeSpace.set(device, await isReallyFull(path));
  if (!reportsFreeSpace.get(device)) return null;
  return { device, ...space };
}

/** Measures the file system of a directory. Resolves with `null` if that fails, hangs or is false. */
export function measureDisk(path: string, timeoutMs = TIMEOUT_MS): Promise<DiskSpace | null> {
  if (hungPaths.has(path)) return Promise.resolve(null);
  const { promise, resolve } = Promise.withResolvers<DiskSpace | null>();
  const timer = unstoppableTimers(systemClock).setTimer(timeoutMs, () => {
    hungPaths.add(path);
    resolve(null);
  });
  const end = (disk: DiskSpace | null): void => {
    timer.cancel();
    hungPaths.delete(path);
    resolve(disk);
  };
  readDisk(path).then(end, () => end(null));
  return promise;
}
