import { execFile, spawnSync } from 'node:child_process';
import { appendFile, mkdir, readdir, rm, rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
const BALLAST = 'ballast';
const CHUNK_BYTES = 1024 * 1024;

/** Bytes of all files below a directory; some may go meanwhile. */
export async function bytesBelow(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(directory, { recursive: true })) {
    const found = await stat(join(directory, name)).catch(() => null);
    if (found?.isFile() === true) bytes += found.size;
  }
  return bytes;
}

/** What is mounted, and must not outlive this process. */
const mounted = new Set<string>();

process.on('exit', () => {
  for (const path of mounted) spawnSync('umount', ['--lazy', path]);
});

/** A disk of a few megabytes, in memory, that can really be full. */
export class SmallDisk {
  readonly path: string;

  private constructor(path: string) {
    this.path = path;
  }

  /** Mounts one at `path`; `null` where this process may not mount. */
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

  /** Takes all the room that is left; gives the bytes that it took. */
  async fill(): Promise<number> {
    const path = join(this.path, BALLAST);
    try {
      // The last write takes as much as fits, and fails then.
      for (;;) await appendFile(path, new Uint8Array(CHUNK_BYTES));
    } catch (error) {
      if (Object(error).code !== 'ENOSPC') throw error;
    }
    return (await stat(path)).size;
  }

  /** Gives that room back. */
  async drain(): Promise<void> {
    await rm(join(this.path, BALLAST), { force: true });
  }

  /** Unmounts the disk; what was on it is gone. */
  async unmount(): Promise<void> {
    await run('umount', ['--lazy', this.path]);
    mounted.delete(this.path);
    await rmdir(this.path);
  }
}
