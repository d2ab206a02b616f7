import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readSync } from 'node:fs';
import { type FileHandle, open, readdir, readFile, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { pid } from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { LOOK_INTERVAL_MS, WatchedFile } from '../internal/files/watched-file.ts';
import { LockedByOther, RaftError } from '../internal/raft-error.ts';

/** The lock file, which also identifies the owner. */
export const OWNER_FILE = 'owner';

const NUMBER_BYTES = 16;
/** A network file system may hang. */
const MAX_WAIT_MS = 10_000;

/**
 * Locks an open file like flock(2); true unless another process has locked it. The lock belongs to
 * the open file, not to the process: reading or copying the file does not release it, and it works
 * between threads and containers. Node has no flock, but a child process shares the open file.
 */
async function lockFile(file: FileHandle): Promise<boolean> {
  const child = spawn('flock', ['-n', '-x', '3'], {
    stdio: ['ignore', 'ignore', 'pipe', file.fd],
    // Not `timeout`: if there is no `flock`, Node leaves that timer running.
    signal: AbortSignal.timeout(MAX_WAIT_MS),
  });
  let complaint = '';
  child.stderr?.on('data', (text) => {
    complaint += text;
  });
  const [code] = await once(child, 'close');
  return code !== 1 || complaint !== '';
}

async function lockOwnerFile(directory: string): Promise<FileHandle> {
  const path = join(directory, OWNER_FILE);
  // Opening for appending creates the file if necessary, and changes nothing in it.
  await (await open(path, 'a')).close();
  const file = await open(path, 'r+');
  // If `flock` is missing or not allowed, the owner number still protects the directory.
  if (await lockFile(file).catch(() => true)) return file;
  await file.close();
  const owner = (await readFile(path, 'utf8')).slice(NUMBER_BYTES).trim();
  throw new LockedByOther(
    'it is open in another process or thread, and a store belongs to one at a time' +
      (owner === '' ? '' : `; it was ${owner}`),
  );
}

/** How the text of an owner file ends. A copy of the file has another inode. */
async function signatureOf(file: FileHandle): Promise<string> {
  return ` (inode ${(await file.stat({ bigint: true })).ino})\n`;
}

/**
 * A database whose owner file is new may still be in use: the old file was removed or replaced, and
 * its process acknowledges writes until it looks again. So the next owner reads nothing before that.
 */
async function awaitEarlierOwner(directory: string, file: FileHandle): Promise<void> {
  const text = await readFile(join(directory, OWNER_FILE), 'utf8');
  if (text.endsWith(await signatureOf(file))) return;
  const hasDatabase = (await readdir(directory)).some((name) => name.endsWith('.mdb'));
  if (hasDatabase) await sleep(1.1 * LOOK_INTERVAL_MS);
}

/** Directories that this thread has open: LMDB would share one environment between two stores. */
const openDirectories = new Set<string>();

/** Identifies a directory, which may have several paths through links and mounts. */
async function identityOf(directory: string): Promise<string> {
  const { dev, ino } = await stat(directory, { bigint: true });
  return `${dev} ${ino}`;
}

/**
 * Allows one process at a time to write to a directory. It uses a lock, if there is a `flock`
 * command, and an owner number that is checked at each write. Without a lock, the last process
 * to open the directory continues, and the earlier one stops.
 */
export class DirectoryLock {
  readonly path: string;
  readonly #identity: string;
  readonly #file: FileHandle;
  /** Once it is gone, the next process locks a new file. */
  readonly #owner: WatchedFile;
  readonly #number = Buffer.from(randomBytes(NUMBER_BYTES / 2).toString('hex'));
  readonly #found = Buffer.alloc(NUMBER_BYTES);

  private constructor(path: string, identity: string, file: FileHandle) {
    this.path = path;
    this.#identity = identity;
    this.#file = file;
    this.#owner = new WatchedFile(join(path, OWNER_FILE));
  }

  /** Locks a directory. Throws `ERR_STORE_LOCKED` when it is locked already. */
  static async take(directory: string): Promise<DirectoryLock> {
    const identity = await identityOf(directory);
    if (openDirectories.has(identity)) {
      throw new RaftError('ERR_STORE_LOCKED', 'it is already open in this process');
    }
    openDirectories.add(identity);
    let file: FileHandle | undefined;
    try {
      file = await lockOwnerFile(directory);
      const lock = new DirectoryLock(directory, identity, file);
      await awaitEarlierOwner(directory, file);
      return lock;
    } catch (thrown) {
      openDirectories.delete(identity);
      await file?.close();
      throw thrown;
    }
  }

  /** The owner number: 16 random hex digits. */
  get number(): string {
    return this.#number.toString();
  }

  /** Makes this process the owner. Call it before the directory is read or written. */
  async claim(): Promise<void> {
    const opened = ` opened by process ${pid} on ${hostname()} at ${new Date().toISOString()}`;
    const text = opened + (await signatureOf(this.#file));
    await this.#file.truncate(0);
    await this.#file.write(Buffer.concat([this.#number, Buffer.from(text)]), 0, null, 0);
  }

  /**
   * False when another process has become the owner, or could have without being noticed. Reads
   * only what the system has in memory.
   */
  isOurs(): boolean {
    return !this.#owner.isGone() && this.#hasOurNumber();
  }

  #hasOurNumber(): boolean {
    const length = readSync(this.#file.fd, this.#found, 0, NUMBER_BYTES, 0);
    return length === NUMBER_BYTES && this.#found.equals(this.#number);
  }

  /**
   * Throws `ERR_STORE_LOCKED` if this process is no longer the owner. Call it before a write is
   * acknowledged, because a new owner may have read the directory earlier; and before a write that
   * could overwrite what the new owner has written.
   */
  check(): void {
    if (this.isOurs()) return;
    const owner = this.#owner.path;
    const reason = this.#owner.isGone()
      ? `${owner} was removed or moved, so another process may open a store there: this one stops`
      : `another process has opened the store at ${this.path} and writes to it: this one stops; ` +
        `see ${owner}`;
    throw new RaftError('ERR_STORE_LOCKED', reason);
  }

  /** The same for a write that overwrites nothing. It looks for the file only once a second. */
  checkAppend(): void {
    if (this.#owner.isDue() || !this.#hasOurNumber()) this.check();
  }

  /** Releases the directory. */
  async release(): Promise<void> {
    openDirectories.delete(this.#identity);
    await this.#file.close();
  }
}
