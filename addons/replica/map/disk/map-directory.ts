import { readdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import {
  nodeFileSystem,
  remove,
  rename,
  syncDirectory,
} from '../../../../internal/files/node-file-system.ts';
import { WatchedFile } from '../../../../internal/files/watched-file.ts';
import { RaftError } from '../../../../internal/raft-error.ts';
import {
  checkFile,
  checkFreeSpace,
  DirectoryLock,
  LOCK_SUFFIX,
  listMapFiles,
  mapFileName,
  newestMapFile,
  openLMDBFile,
} from '../../../../store/internal.ts';
import { DiskStore } from './disk-store.ts';
import type { ScratchFile } from './file-snapshot.ts';
import { Records } from './records.ts';

const STAGED = 'staged.mdb';
const SCRATCH_FILE = /^snapshot-\d+\.mdb(-lock)?$/;

interface OpenFile {
  readonly store: DiskStore;
  readonly watched: WatchedFile;
}

/**
 * The locked directory of a `durableMap`. It holds the active file, and sometimes a staged file and
 * snapshot scratch files. Each new active file gets a new name, because reads need the old file
 * until the new one is open, and Windows cannot replace an open file.
 */
export class MapDirectory {
  readonly #lock: DirectoryLock;
  readonly #stagedPath: string;
  readonly #onFailure: (error: Error) => void;
  /** The sequence number of the active file. */
  #number = 0;
  #staged: OpenFile | null = null;
  #scratchFiles = 0;

  private constructor(lock: DirectoryLock, failed: (error: Error) => void) {
    this.#lock = lock;
    this.#stagedPath = join(lock.path, STAGED);
    this.#onFailure = failed;
  }

  /**
   * Creates the directory if necessary, and locks it. Throws `ERR_STORE_LOCKED` if it is in use.
   *
   * @param failed called when an operation on the active file fails
   */
  static async lock(path: string, failed: (error: Error) => void): Promise<MapDirectory> {
    await nodeFileSystem.makeDirectory(path);
    return new MapDirectory(await DirectoryLock.acquire(await realpath(path)), failed);
  }

  /** Opens the active file. Deletes nothing until that file's format has been verified. */
  async open(): Promise<DiskStore> {
    await this.#lock.claim();
    this.#number = await newestMapFile(this.#lock.path);
    if (this.#number === 0) await this.#create();
    const store = await this.#openNewest();
    await this.#removeLeftovers().catch(async (error: unknown) => {
      await store.records.close();
      throw error;
    });
    return store;
  }

  /** Creates an empty staged store, replacing any previous one. */
  async stage(): Promise<DiskStore> {
    await this.unstage();
    await checkFreeSpace(this.#lock.path);
    // A failure in the staged file only rejects the snapshot.
    this.#staged = await this.#openFile(this.#stagedPath, () => {});
    return this.#staged.store;
  }

  /** Deletes the staged file, if any, unless a newer one has replaced `staged`. */
  async unstage(staged = this.#staged?.store): Promise<void> {
    if (staged !== this.#staged?.store) return;
    this.#staged = null;
    await staged?.records.close();
    await this.#remove(this.#stagedPath);
  }

  /**
   * Replaces the file of `store` with the staged file. Both must be synced.
   *
   * @param swapped called synchronously when reads switch to the new file
   */
  async swap(store: DiskStore, swapped: () => void): Promise<void> {
    await this.#renameStaged();
    const newest = await this.#openNewest();
    const closing = store.records.adoptFile(newest.records);
    store.header = newest.header;
    swapped();
    await closing;
    await this.#removeOthers();
  }

  async close(): Promise<void> {
    try {
      // After a failed `open`, a staged file on disk may belong to a newer release.
      if (this.#staged !== null) await this.unstage();
    } finally {
      await this.#lock.release();
    }
  }

  /** Creates the first file. It is staged first, so that a crash cannot leave a partial file. */
  async #create(): Promise<void> {
    const other = (await readdir(this.#lock.path)).find(
      (name) => name.endsWith('.mdb') && name !== STAGED && !SCRATCH_FILE.test(name),
    );
    if (other !== undefined) {
      const text = `unrecognized database file ${other} (expected ${mapFileName(1)})`;
      throw new RaftError('ERR_STORE_FORMAT', `${text}: another program or release created it`);
    }
    const empty = await this.stage();
    empty.transact(() => {});
    await empty.records.sync();
    await this.#renameStaged();
  }

  async #removeLeftovers(): Promise<void> {
    await this.unstage();
    for (const name of await readdir(this.#lock.path)) {
      if (SCRATCH_FILE.test(name)) await remove(join(this.#lock.path, name));
    }
    await this.#removeOthers();
  }

  /** Closes the staged file, and renames it to the next sequence number. */
  async #renameStaged(): Promise<void> {
    this.#staged?.watched.checkNow();
    await this.#staged?.store.records.close();
    this.#staged = null;
    this.#lock.check();
    const path = join(this.#lock.path, mapFileName(this.#number + 1));
    for (const suffix of [LOCK_SUFFIX, '']) await rename(this.#stagedPath + suffix, path + suffix);
    this.#number += 1;
  }

  async #openNewest(): Promise<DiskStore> {
    // Needed at startup too: a killed process may have renamed the file without syncing, and power
    // loss could then undo the rename (invariant 5: sync the stores at startup).
    await syncDirectory(this.#lock.path);
    const path = join(this.#lock.path, mapFileName(this.#number));
    await checkFile(path, path + LOCK_SUFFIX);
    const { store } = await this.#openFile(path, this.#onFailure);
    try {
      store.load();
      return store;
    } catch (error) {
      await store.records.close();
      throw error;
    }
  }

  /** Never rejects: an old file only wastes space, and the next swap or startup retries. */
  async #removeOthers(): Promise<void> {
    for (const { name, number } of await listMapFiles(this.#lock.path).catch(() => [])) {
      if (number === this.#number || !this.#lock.isOurs()) continue;
      await remove(join(this.#lock.path, name)).catch(() => {});
    }
  }

  async #remove(path: string): Promise<void> {
    if (!this.#lock.isOurs()) return;
    for (const suffix of ['', LOCK_SUFFIX]) await remove(path + suffix);
  }

  async #openScratch(): Promise<ScratchFile> {
    this.#scratchFiles += 1;
    const path = join(this.#lock.path, `snapshot-${this.#scratchFiles}.mdb`);
    this.#lock.check();
    await checkFreeSpace(this.#lock.path);
    // The file need not be durable, but unsynced data would pile up and delay the log's writes.
    const file = await openLMDBFile(path);
    return { file, remove: () => file.close().then(() => this.#remove(path)) };
  }

  async #openFile(path: string, failed: (error: Error) => void): Promise<OpenFile> {
    const file = await openLMDBFile(path);
    const watched = new WatchedFile(path);
    const records = new Records(file, {
      path: this.#lock.path,
      checkOwner: () => this.#lock.check(),
      checkFile: () => watched.check(),
      openScratch: () => this.#openScratch(),
      failed,
    });
    return { store: new DiskStore(records), watched };
  }
}
