import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { isMainThread } from 'node:worker_threads';
import { type DiskSpace, FLOOR, reserveOf } from '../../../internal/files/disk-space.ts';
import { poolThreads } from '../../../internal/thread-pool.ts';
import { DATA_FILE } from '../../data-files.ts';

/**
 * Says why a copy of `usedBytes` cannot replace the data file in `directory`, as a clause for
 * `LogSpace.shrinkBlocker`. Returns `null` if it can.
 */
export async function findBlocker(
  directory: string,
  usedBytes: number,
  disk: DiskSpace,
): Promise<string | null> {
  if (process.platform === 'win32') return 'Windows cannot replace an open file';
  // lmdb-js aborts the process if a worker is terminated during a copy.
  if (!isMainThread) return 'the store is open in a worker thread';
  // The copy would hold the only thread, so a write could not stop waiting for it.
  if (poolThreads() === 1) return 'UV_THREADPOOL_SIZE is 1';
  const file = await lstat(join(directory, DATA_FILE)).catch(() => null);
  if (file === null) return `${DATA_FILE} cannot be found`;
  // A rename would replace a symbolic link, and would free nothing if the file has another name.
  if (!file.isFile()) return `${DATA_FILE} is a symbolic link`;
  if (file.nlink > 1) return `${DATA_FILE} has another hard link`;
  // A CLI that runs as root must not leave files that the server's user cannot open or delete.
  if (file.uid !== process.geteuid?.()) return `${DATA_FILE} belongs to another user`;
  // XFS can allocate as much again beyond the end of a growing file, and takes it back when needed.
  const preallocatedBytes = Math.max(0, 512 * file.blocks - file.size);
  const fits = disk.freeBytes + preallocatedBytes - usedBytes >= FLOOR.vote * reserveOf(disk);
  return fits ? null : 'a copy of its entries does not fit';
}
