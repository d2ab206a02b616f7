import type { FileSystem } from '../../internal/files/file-system.ts';
import type { DamagedData } from './open-data.ts';

/** Has what was in the directory before the last repair. */
const KEPT = 'damaged';
/** The same while it is being filled. */
const MOVING = 'damaged.tmp';
/** All else is the user's, and stays: the next repair deletes what this one moves. */
const OURS = new Set(['raft', 'snapshots']);

/**
 * Moves the stores of a data directory into `damaged` inside it. The directory itself stays, as
 * it may be a mount point.
 */
export class DamagedDirectory implements DamagedData {
  readonly #files: FileSystem;
  readonly #path: string;

  constructor(files: FileSystem, path: string) {
    this.#files = files;
    this.#path = path;
  }

  async finishMove(): Promise<boolean> {
    // If the directory cannot be read, it is new, or the store says what is wrong with it.
    const names = await this.#names().catch((): string[] => []);
    if (names.includes(MOVING)) await this.moveAside();
    return names.includes(MOVING) || names.includes(KEPT);
  }

  async moveAside(): Promise<string> {
    const [files, path] = [this.#files, this.#path];
    const [moving, kept] = [files.join(path, MOVING), files.join(path, KEPT)];
    // From here on, a start finishes the move before it opens what is left.
    await files.makeDirectory(moving);
    for (const name of await this.#names()) {
      if (!OURS.has(name)) continue;
      // After a power cut, the name may be in both directories.
      await files.remove(files.join(moving, name));
      await files.rename(files.join(path, name), files.join(moving, name));
    }
    await files.remove(kept);
    await files.syncDirectory(moving);
    await files.syncDirectory(path);
    await files.rename(moving, kept);
    await files.syncDirectory(path);
    return kept;
  }

  async #names(): Promise<string[]> {
    return (await this.#files.list(this.#path)).map(({ name }) => name);
  }
}
