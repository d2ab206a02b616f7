import { stat, statfs } from 'node:fs/promises';
import { systemClock } from '../time/clock.ts';
import { unstoppableTimers } from '../time/wait.ts';
import type { DiskSpace } from './disk-space.ts';

const TIMEOUT_MS = 5000;

/** The paths whose last measurement is overdue. Another call would only block another thread. */
const hungPaths = new Set<string>();
/** Some file systems always report 0 free bytes, so 0 counts only after a larger number. */
const reportingDevices = new Set<number>();

async function readDisk(path: string): Promise<DiskSpace | null> {
  const { dev: device } = await stat(path);
  const { blocks, bavail, bsize } = await statfs(path);
  if (bavail > 0) reportingDevices.add(device);
  if (!(blocks * bsize > 0 && reportingDevices.has(device))) return null;
  return { device, totalBytes: blocks * bsize, freeBytes: bavail * bsize };
}

/** Measures the file system of `path`. Resolves with `null` if that fails, hangs or reports zero. */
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
