import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { FileSystem } from '../../internal/files/file-system.ts';
import { nodeFileSystem } from '../../internal/files/node-file-system.ts';
import { type Logger, silentLogger } from '../../internal/log/logger.ts';
import { FileSnapshotStore } from '../../snapshot/file/file-snapshot-store.ts';

/** How many snapshots the stores of the kit keep, as Go's do. */
const RETAINED = 3;

/** The disk, without waiting for it: nothing of a test has to survive a power cut. */
const unsyncedFileSystem: FileSystem = {
  ...nodeFileSystem,
  create: async (path) => ({ ...(await nodeFileSystem.create(path)), sync: async () => {} }),
  syncDirectory: async () => {},
};

/**
 * A file snapshot store in a new directory of the system's temporary folder. It keeps 3 snapshots
 * and does not wait for the disk. The caller removes the directory. Go: `FileSnapTest`.
 *
 * @param logger gets the log of the store, in place of Go's `*testing.T`. Default: no log
 * @returns the directory and the store; rejects with the disk's error
 *
 * @example
 * ```ts
 * import { rm } from 'node:fs/promises';
 * import { fileSnapTest } from 'quorate/testing';
 *
 * const [directory, store] = await fileSnapTest();
 * console.log(await store.list()); // []
 * await rm(directory, { recursive: true });
 * ```
 */
export async function fileSnapTest(
  logger: Logger = silentLogger,
): Promise<[string, FileSnapshotStore]> {
  const directory = await mkdtemp(join(tmpdir(), 'raft'));
  const init = { fileSystem: unsyncedFileSystem, logger };
  return [directory, await FileSnapshotStore.open(directory, RETAINED, init)];
}
