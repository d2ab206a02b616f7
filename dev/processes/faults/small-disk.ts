import { execFile, spawnSync } from 'node:child_process';
import { appendFile, mkdir, readdir, rm, rmdir, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
const BALLAST = 'ballast';
const CHUNK_BYTES = 1024 * 1024;

const MKFS_FLAGS = {
  // No blocks are reserved for root, because the servers may run as root.
  ext4: ['-b', '4096', '-m', '0'],
  xfs: [],
  btrfs: [],
} as const;

/** The file system of a disk image. */
export type ImageType = keyof typeof MKFS_FLAGS;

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

  /** Mounts a new disk image at `path`. Rejects if this process is not permitted to. */
  static async mountImage(
    path: string,
    type: ImageType,
    sizeBytes: number,
    options: readonly string[] = [],
  ): Promise<SmallDisk> {
    const image = `${path}.img`;
    await mkdir(path, { recursive: true });
    await run('truncate', ['-s', String(sizeBytes), image]);
    await run(`mkfs.${type}`, ['-q', ...MKFS_FLAGS[type], image]);
    await run('mount', ['-o', ['loop', ...options].join(), image, path]).finally(() => rm(image));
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
