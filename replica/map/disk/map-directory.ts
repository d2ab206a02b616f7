import { open, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  nodeFileSystem,
  remove,
  rename,
  syncDirectory,
} from '../../../internal/files/node-file-system.ts';
import { WatchedFile } from '../../../internal/files/watched-file.ts';
import { checkFile, checkRoom, MAP_FILE, nullIfMissing } from '../../../store/data-files.ts';
import { DirectoryLock } from '../../../store/directory-lock.ts';
import { openLMDBFile } from '../../../store/lmdb/lmdb-environment.ts';
import { DiskStore } from './disk-store.ts';
import { Records } from './records.ts';

const STAGED = 'staged.mdb';
/** LMDB keeps a second file beside each, whose name has this ending. */
const LOCK = '-lock';

/** The locked directory of a `durableMap`: the file in use, and at times a staged one. */
export class MapDirectory {
  readonly #lock: DirectoryLock;
  readonly #inUse: string;
  readonly #stagedPath: string;
  /** For each of the two paths, the file that was last opened there or moved there. */
  readonly #files = new Map<string, WatchedFile>();
  #staged: DiskStore | null = null;

  private constructor(lock: DirectoryLock) {
    this.#lock = lock;
    this.#inUse = join(lock.path, MAP_FILE);
    this.#stagedPath = join(lock.path, STAGED);
  }

  /** Makes the directory if necessary. Throws `ERR_STORE_LOCKED` if it is in use. */
  static async lock(path: string): Promise<MapDirectory> {
    await nodeFileSystem.makeDirectory(path);
    return new MapDirectory(await DirectoryLock.take(await realpath(path)));
  }

  /** Opens the file in use. A new one is staged first, so that no crash leaves half of it. */
  async open(failed: (error: Error) => void): Promise<DiskStore> {
    await this.#lock.claim();
    await this.unstage();
    if ((await stat(this.#inUse).catch(nullIfMissing)) === null) {
      const empty = await this.stage();
      empty.transact(() => {});
      await empty.records.sync();
      await this.#rename();
      await this.unstage();
    }
    await checkFile(this.#inUse, this.#inUse + LOCK);
    const store = await this.#openStore(this.#inUse, failed);
    try {
      store.load();
      return store;
    } catch (error) {
      await store.records.close();
      throw error;
    }
  }

  /** An empty store beside the one in use, in place of an earlier one. */
  async stage(): Promise<DiskStore> {
    await this.unstage();
    await checkRoom(this.#lock.path);
    // Its failures only refuse a snapshot.
    this.#staged = await this.#openStore(this.#stagedPath, () => {});
    return this.#staged;
  }

  /** Deletes the staged file, if there is one; nothing if a later one has replaced `staged`. */
  async unstage(staged = this.#staged): Promise<void> {
    if (staged !== this.#staged) return;
    this.#staged = null;
    await staged?.records.close();
    if (!this.#lock.isOurs()) return;
    for (const ending of ['', LOCK]) await remove(this.#stagedPath + ending);
  }

  /**
   * Puts the staged file in place of that of `store`. Both must be synced.
   *
   * @param swapped is called in the turn in which reads begin to see the new file
   */
  async swap(store: DiskStore, staged: DiskStore, swapped: () => void): Promise<void> {
    // The last to close a deleted file waits until its space is free; LMDB closes on this thread.
    const old = await open(this.#inUse, 'r');
    try {
      await this.#rename();
      const closing = store.records.takeFileOf(staged.records);
      store.header = staged.header;
      this.#staged = null;
      swapped();
      await closing;
    } finally {
      await old.close();
    }
  }

  async close(): Promise<void> {
    try {
      await this.unstage();
    } finally {
      await this.#lock.release();
    }
  }

  async #rename(): Promise<void> {
    this.#lock.check();
    this.#files.get(this.#stagedPath)?.checkNow();
    for (const ending of ['', LOCK]) await rename(this.#stagedPath + ending, this.#inUse + ending);
    this.#files.set(this.#inUse, new WatchedFile(this.#inUse));
    await syncDirectory(this.#lock.path);
  }

  async #openStore(path: string, failed: (error: Error) => void): Promise<DiskStore> {
    const file = await openLMDBFile(path);
    this.#files.set(path, new WatchedFile(path));
    const records = new Records(file, {
      path: this.#lock.path,
      checkOwner: () => this.#lock.check(),
      checkFile: () => this.#files.get(path)?.check(),
      failed,
    });
    return new DiskStore(records);
  }
}
