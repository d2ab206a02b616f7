import { join } from 'node:path';
import { assertNoGoStoreFiles } from '../../internal/files/go-stores.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { hasCause } from '../../raft/internal.ts';
import { newFileSnapshotStore } from '../../snapshot/index.ts';
import { DirectoryLock } from '../../store/internal.ts';
import { newWALStore } from '../../store/wal/index.ts';
import type { ReplicaStore } from './options.ts';

const RETAINED_SNAPSHOTS = 2;

/** Returns the store's path within a replica's data directory. */
export const storePath = (data: string): string => join(data, 'raft');

/**
 * Deletes the unfinished snapshots of a closed store. Rejects if the directory is in use. A Raft
 * node leaves this to the operator, because its log store does not know where the snapshots are.
 */
async function removeUnfinishedSnapshots(data: string, logger: Logger | null): Promise<void> {
  const lock = await DirectoryLock.acquire(storePath(data));
  try {
    const snapshots = await newFileSnapshotStore(data, RETAINED_SNAPSHOTS, logger);
    await snapshots.removeLeftovers();
  } finally {
    await lock.release();
  }
}

/**
 * Opens the stores in a replica's data directory.
 *
 * @param logger the snapshot store's logger; `null` to use the node's
 */
export async function openDirectory(
  data: string,
  logger: Logger | null = null,
  skipPageChecks = false,
): Promise<Omit<Required<ReplicaStore>, 'lifetime'>> {
  // Check before creating the store, so that nothing is written to a Go server's directory.
  await assertNoGoStoreFiles(data, 'usual-names');
  const openLog = () => newWALStore({ path: storePath(data), skipPageChecks });
  const store = await openLog().catch(async (error: unknown) => {
    if (!hasCause(error, ['ERR_STORE_FULL'])) throw error;
    // Opening the log writes to it, before the node can free any space. If this fails, the second
    // attempt reports that the disk is full or the directory is in use.
    await removeUnfinishedSnapshots(data, logger).catch(() => {});
    return await openLog();
  });
  try {
    const snapshots = await newFileSnapshotStore(data, RETAINED_SNAPSHOTS, logger);
    return Object.assign(store, { snapshots });
  } catch (error) {
    await store.close();
    throw error;
  }
}
