import { chmod, chown, stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  nodeFileSystem,
  remove,
  rename,
  syncDirectory,
  syncTree,
  writeBulkFile,
} from '../../../internal/files/node-file-system.ts';
import { runDiskOperation } from '../../../internal/thread-pool.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { resolvesWithin } from '../../../internal/time/wait.ts';
import { asError } from '../../../raft/errors.ts';
import { COPY_DIRECTORY, checkDirectory, DATA_FILE, LOCK_FILE } from '../../data-files.ts';
import { checkTransaction } from '../../watermark.ts';
import type { LMDBEnvironment } from '../lmdb-environment.ts';
import { lastTransaction } from '../lmdb-statistics.ts';
import {
  openDatabases,
  openStoreRoot,
  type Root,
  type StoreDatabases,
} from '../store-databases.ts';

/** Runs `perform` in the order of the store's writes. Its rejection fails the store. */
export type Write = (perform: () => Promise<void>) => Promise<void>;

async function* zeros(sizeBytes: number): AsyncGenerator<Uint8Array> {
  yield new Uint8Array(sizeBytes);
}

/**
 * A copy of a store's data file without the free pages. It is opened before the original is closed,
 * because reads are synchronous and cannot wait.
 *
 * The copy has its own lock file. If another process had the original's open, LMDB would keep its
 * transaction ID, which can select the copy's empty meta page.
 */
class CompactCopy {
  readonly #environment: LMDBEnvironment;
  readonly #directory: string;
  /** The open copy, and the original's last transaction when the copy began. */
  #written: { databases: StoreDatabases; transaction: number } | null = null;
  /** First the copy, and then the original that it has replaced. */
  #unused: Root | null = null;

  constructor(environment: LMDBEnvironment) {
    this.#environment = environment;
    this.#directory = join(environment.path, COPY_DIRECTORY);
  }

  /** Writes, syncs, checks and opens the copy. Start it between two writes. It cannot be canceled. */
  async write(): Promise<void> {
    const directory = this.#directory;
    const { root } = this.#environment.databases;
    this.#environment.checkOwner();
    const transaction = lastTransaction(root);
    await remove(directory);
    // Only the directory's mode protects the copy at first, because LMDB lets everyone read it.
    await nodeFileSystem.makeDirectory(directory);
    await this.#writeLockFile();
    await runDiskOperation(() => root.backup(directory, true));
    await this.#inheritAccess(DATA_FILE);
    await syncTree(directory);
    await checkDirectory(directory, false);
    this.#unused = await openStoreRoot(directory);
    // lmdb-js keeps the ID. LMDB itself would start again from 1, which the watermark rejects.
    checkTransaction(join(directory, DATA_FILE), lastTransaction(this.#unused), transaction);
    this.#written = { databases: openDatabases(this.#unused), transaction };
  }

  /**
   * Puts the copy in the original's place. This is a write, so after a rejection no other may
   * follow. Resolves with an error instead if the original is still in use.
   */
  async use(): Promise<Error | null> {
    const environment = this.#environment;
    const { root } = environment.databases;
    const written = this.#written;
    if (written?.transaction !== lastTransaction(root))
      return new Error('it took longer than a write may wait');
    environment.checkOwnerNow();
    try {
      // The data file is last: its rename alone decides which file a restart finds.
      for (const name of [LOCK_FILE, DATA_FILE])
        await rename(join(this.#directory, name), join(environment.path, name));
    } catch (thrown) {
      // A rename that reports an error may still have happened.
      environment.checkOwnerNow();
      return asError(thrown);
    }
    this.#unused = root;
    environment.switchTo(written.databases);
    // Until then, a power loss could bring back the original, without the next writes.
    await syncDirectory(environment.path);
    return null;
  }

  /** Closes and deletes the file that is not in use. Call it once the other methods have settled. */
  async removeUnused(): Promise<void> {
    await this.#unused?.close();
    await this.#environment.removeCopy();
  }

  /** LMDB would map a sparse lock file, which kills the process if the disk has just filled up. */
  async #writeLockFile(): Promise<void> {
    const { size } = await stat(join(this.#environment.path, LOCK_FILE));
    await writeBulkFile(join(this.#directory, LOCK_FILE), zeros(size));
    await this.#inheritAccess(LOCK_FILE);
  }

  /** Gives a file of the copy the group and the mode of its original. */
  async #inheritAccess(name: string): Promise<void> {
    const { gid, mode } = await stat(join(this.#environment.path, name));
    const path = join(this.#directory, name);
    await chown(path, -1, gid).catch((thrown: unknown) => {
      // `chown -R USER` leaves a group that the user may not be in, but it rarely has its own rights.
      if (((mode >> 3) & 0o7) !== (mode & 0o7)) throw thrown;
    });
    await chmod(path, mode);
  }
}

/**
 * Replaces the data file by a compact copy. Writes wait for up to `pauseMs`. A slower copy continues,
 * and is used only if no write came. The environment must stay open until this has settled.
 */
export async function replaceByCopy(
  environment: LMDBEnvironment,
  write: Write,
  pauseMs: number,
): Promise<void> {
  // The last close of a deleted file frees its blocks, which must not happen on this thread.
  const original = await nodeFileSystem.open(join(environment.path, DATA_FILE));
  const copy = new CompactCopy(environment);
  let written: Promise<Error | null> = Promise.resolve(null);
  let outcome: Error | null | undefined;
  const finish = async (): Promise<void> => {
    outcome = (await written) ?? (await copy.use());
  };
  try {
    await write(async () => {
      written = copy.write().then(() => null, asError);
      if (await resolvesWithin(systemClock, pauseMs, written)) await finish();
    });
    if (outcome === undefined) await written.then(() => write(finish));
  } finally {
    await copy.removeUnused().finally(() => original.close());
    // Otherwise btrfs reports the space up to 30 seconds later, and commands are refused meanwhile.
    await syncDirectory(environment.path).catch(() => {});
  }
  if (outcome) throw outcome;
}
