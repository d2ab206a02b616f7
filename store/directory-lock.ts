import { randomBytes } from 'node:crypto';
import { readSync } from 'node:fs';
import { type FileHandle, open, readdir, readFile, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { pid } from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { FILE_MODE } from '../internal/files/modes.ts';
import { loadSystemCalls } from '../internal/files/system-calls.ts';
import { STAT_INTERVAL_MS, WatchedFile } from '../internal/files/watched-file.ts';
import { LockedByOtherProcessError, RaftError } from '../internal/raft-error.ts';
import { openHandle } from './open-handle.ts';

/** The lock file, which also identifies the owner. */
export const OWNER_FILE = 'owner';

const OWNER_ID_BYTES = 16;

async function lockOwnerFile(directory: string): Promise<FileHandle> {
  const { tryLock } = await loadSystemCalls();
  const path = join(directory, OWNER_FILE);
  // Append mode creates the file if needed, without truncating it.
  await (await open(path, 'a', FILE_MODE)).close();
  const file = await openHandle(path, 'r+');
  try {
    if (tryLock(file.fd, 'exclusive')) return file;
  } catch (error) {
    await file.close();
    throw error;
  }
  await file.close();
  const owner = (await readFile(path, 'utf8')).slice(OWNER_ID_BYTES).trim();
  throw new LockedByOtherProcessError(
    'it is open in another process or thread; close it there first' +
      (owner === '' ? '' : `; last ${owner}`),
  );
}

/** Returns the owner file's trailer. It includes the inode, so that copies can be detected. */
async function trailerOf(file: FileHandle): Promise<string> {
  return ` (inode ${(await file.stat({ bigint: true })).ino})\n`;
}

/**
 * Waits for a previous owner to notice that its owner file was removed or replaced. That process
 * keeps acknowledging writes until its next check, so the new owner must not read before then.
 */
async function waitForPreviousOwner(directory: string, file: FileHandle): Promise<void> {
  const text = await readFile(join(directory, OWNER_FILE), 'utf8');
  if (text.endsWith(await trailerOf(file))) return;
  const hasDatabase = (await readdir(directory)).some((name) => name.endsWith('.mdb'));
  if (hasDatabase) await sleep(1.1 * STAT_INTERVAL_MS);
}

/**
 * The directories that this thread has open. If two stores opened the same directory, LMDB would
 * give them one shared environment.
 */
const openDirectories = new Set<string>();

/** Identifies a directory, which may have several paths through links and mounts. */
async function identityOf(directory: string): Promise<string> {
  const { dev, ino } = await stat(directory, { bigint: true });
  return `${dev} ${ino}`;
}

/**
 * Restricts a directory to one writing process. Uses a file lock, plus an owner ID that is checked
 * on every write. If the lock is lost, the last process to open the directory wins, and the previous
 * owner stops.
 *
 * LMDB's own `fcntl` locks are not enough, because the kernel releases them when the process closes
 * any descriptor for the file. The ID cannot stop a process that is paused between a check and a
 * write.
 */
export class DirectoryLock {
  readonly path: string;
  readonly #identity: string;
  readonly #file: FileHandle;
  /** The owner file. If it is removed, another process can lock a new one. */
  readonly #owner: WatchedFile;
  readonly #ownerID = Buffer.from(randomBytes(OWNER_ID_BYTES / 2).toString('hex'));
  readonly #readBuffer = Buffer.alloc(OWNER_ID_BYTES);

  private constructor(path: string, identity: string, file: FileHandle) {
    this.path = path;
    this.#identity = identity;
    this.#file = file;
    this.#owner = new WatchedFile(join(path, OWNER_FILE));
  }

  /** Locks a directory. Throws `ERR_STORE_LOCKED` if it is already locked. */
  static async acquire(directory: string): Promise<DirectoryLock> {
    const identity = await identityOf(directory);
    if (openDirectories.has(identity)) {
      throw new RaftError('ERR_STORE_LOCKED', 'it is already open in this process');
    }
    openDirectories.add(identity);
    let file: FileHandle | undefined;
    try {
      file = await lockOwnerFile(directory);
      const lock = new DirectoryLock(directory, identity, file);
      await waitForPreviousOwner(directory, file);
      return lock;
    } catch (thrown) {
      openDirectories.delete(identity);
      await file?.close();
      throw thrown;
    }
  }

  /** The owner ID: 16 random hex digits. */
  get ownerID(): string {
    return this.#ownerID.toString();
  }

  /** Makes this process the owner. Call it before the directory is read or written. */
  async claim(): Promise<void> {
    const opened = ` opened by process ${pid} on ${hostname()} at ${new Date().toISOString()}`;
    const text = opened + (await trailerOf(this.#file));
    await this.#file.truncate(0);
    await this.#file.write(Buffer.concat([this.#ownerID, Buffer.from(text)]), 0, null, 0);
  }

  /**
   * Returns false if another process has taken ownership, or could have done so undetected. Reads
   * only data that the kernel has cached.
   */
  isOurs(): boolean {
    return !this.#owner.isGone() && this.#hasOurID();
  }

  #hasOurID(): boolean {
    const length = readSync(this.#file.fd, this.#readBuffer, 0, OWNER_ID_BYTES, 0);
    return length === OWNER_ID_BYTES && this.#readBuffer.equals(this.#ownerID);
  }

  /**
   * Throws `ERR_STORE_LOCKED` if this process is no longer the owner. Call it before acknowledging
   * a write, because a new owner may have read the directory without seeing that write. Also call
   * it before any write that could overwrite a new owner's data.
   */
  check(): void {
    if (this.isOurs()) return;
    const owner = this.#owner.path;
    const reason = this.#owner.isGone()
      ? `${owner} was removed or moved, so the directory is no longer locked: rejecting further writes`
      : `another process has opened the store at ${this.path}: rejecting further writes; ` +
        `see ${owner}`;
    throw new RaftError('ERR_STORE_LOCKED', reason);
  }

  /**
   * A cheaper {@link check} for appends. It compares the owner ID on every call, but looks for a
   * removed owner file only once a second.
   */
  checkAppend(): void {
    if (this.#owner.isDue() || !this.#hasOurID()) this.check();
  }

  /** Releases the directory. */
  async release(): Promise<void> {
    openDirectories.delete(this.#identity);
    await this.#file.close();
  }
}
