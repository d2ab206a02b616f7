import { join } from 'node:path';
import { assertNoGoStoreFiles } from '../../internal/files/go-stores.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { newFileSnapshotStore } from '../../snapshot/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import type { ReplicaStore } from './options.ts';

const RETAINED_SNAPSHOTS = 2;

/** Returns the store's path within a replica's data directory. */
export const storePath = (data: string): string => join(data, 'raft');

/**
 * Opens the stores in a replica's data directory.
 *
 * @param logger the snapshot store's logger; `null` to use the node's
 */
export async function openDirectory(
  data: string,
  logger: Logger | null = null,
  skipPageChecks = false,
): Promise<Required<ReplicaStore>> {
  // Check before creating the store, so that nothing is written to a Go server's directory.
  await assertNoGoStoreFiles(data);
  const store = await newWALStore({ path: storePath(data), skipPageChecks });
  try {
    const snapshots = await newFileSnapshotStore(data, RETAINED_SNAPSHOTS, logger);
    return Object.assign(store, { snapshots });
  } catch (error) {
    await store.close();
    throw error;
  }
}
