import { execFile, spawnSync } from 'node:child_process';
import { appendFile, mkdir, readdir, rm, rmdir, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
const BALLAST = 'ballast';
const CHUNK_BYTES = 1024 * 1024;

/** Returns the total size of a directory's files, tolerating concurrent deletions. */
export async function directorySizeBytes(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(directory, { recursive: true })) {
    const found = await stat(join(directory, name)).catch(() => null);
    if (found?.isFile() === true) bytes += found.size;
  }
  return bytes;
}

/** Mount points to unmount when this process exits. */
const mounted = new Set<string>();

process.on('exit', () => {
  for (const path of mounted) spawnSync('umount', ['--lazy', path]);
});

/** A small file system, for producing real ENOSPC errors. */
export class SmallDisk {
  readonly path: string;

  private constructor(path: string) {
    this.path = path;
  }

  /** Mounts a tmpfs at `path`. Returns `null` if this process is not permitted to mount. */
  static async mount(path: string, sizeBytes: number): Promise<SmallDisk | null> {
    await mkdir(path, { recursive: true });
    try {
      await run('mount', ['-t', 'tmpfs', '-o', `size=${sizeBytes}`, 'quorate-small-disk', path]);
    } catch {
      await rmdir(path);
      return null;
    }
    mounted.add(path);
    return new SmallDisk(path);
  }

  /** Mounts a new ext4 image at `path`. Rejects if this process is not permitted to. */
  static async mountExt4(path: string, sizeBytes: number): Promise<SmallDisk> {
    const image = `${path}.img`;
    await mkdir(path, { recursive: true });
    // No blocks are reserved for root, because the servers may run as root.
    await run('mkfs.ext4', ['-q', '-b', '4096', '-m', '0', image, `${sizeBytes / 1024}k`]);
    await run('mount', ['-o', 'loop', image, path]).finally(() => rm(image));
    mounted.add(path);
    return new SmallDisk(path);
  }

  async freeBytes(): Promise<number> {
    const { bavail, bsize } = await statfs(this.path);
    return bavail * bsize;
  }

  /** Fills the free space with a ballast file and returns that file's size. */
  async fill(): Promise<number> {
    const path = join(this.path, BALLAST);
    try {
      // The last write uses up the remaining space before it fails.
      for (;;) await appendFile(path, new Uint8Array(CHUNK_BYTES));
    } catch (error) {
      if (Object(error).code !== 'ENOSPC') throw error;
    }
    return (await stat(path)).size;
  }

  /** Deletes the ballast file. */
  async drain(): Promise<void> {
    await rm(join(this.path, BALLAST), { force: true });
  }

  /** Unmounts the disk, discarding its contents. */
  async unmount(): Promise<void> {
    await run('umount', ['--lazy', this.path]);
    mounted.delete(this.path);
    await rmdir(this.path);
  }
}
