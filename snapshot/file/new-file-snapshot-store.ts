import { refuseGoFiles } from '../../internal/files/go-stores.ts';
import { nodeFileSystem } from '../../internal/files/node-file-system.ts';
import { checkPlatform } from '../../internal/files/platform.ts';
import { type LineOutput, newLineLogger } from '../../internal/log/line-logger.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { readString } from '../../internal/readers.ts';
import { FileSnapshotStore } from './file-snapshot-store.ts';
import type { FileWorkers } from './state-file.ts';

/** Loads the thread pool on first use. */
const workers: FileWorkers = {
  async checksumOf(path) {
    const { sharedWorkers } = await import('../worker/pool.ts');
    return sharedWorkers().checksumOf(path);
  },
};

/**
 * Opens a file snapshot store that logs through `logger`, or that of the node when it is `null`.
 * See {@link FileSnapshotStore.open} for the other parameters and the errors.
 * Rejects with `ERR_STORE_FORMAT` if files of BoltDB or raft-wal lie in or beside `base`, and
 * with `ERR_PLATFORM` in a bundle or under `--permission`.
 * Go: `NewFileSnapshotStoreWithLogger`.
 */
export async function newFileSnapshotStoreWithLogger(
  base: string,
  retain: number,
  logger: Logger | null,
): Promise<FileSnapshotStore> {
  readString('base', base);
  checkPlatform();
  await refuseGoFiles(base, 1);
  const init = { fileSystem: nodeFileSystem, logger: logger ?? undefined, workers };
  return FileSnapshotStore.open(base, retain, init);
}

/**
 * Opens a file snapshot store that logs to `logOutput`: a writable, a logger, or `null` for
 * the logger of the node.
 * See {@link FileSnapshotStore.open} for the other parameters and the errors.
 * Rejects with `ERR_STORE_FORMAT` if files of BoltDB or raft-wal lie in or beside `base`, and
 * with `ERR_PLATFORM` in a bundle or under `--permission`.
 * Go: `NewFileSnapshotStore`.
 */
export function newFileSnapshotStore(
  base: string,
  retain: number,
  logOutput: LineOutput | Logger | null = null,
): Promise<FileSnapshotStore> {
  const logger =
    logOutput !== null && 'write' in logOutput ? newLineLogger('snapshot', logOutput) : logOutput;
  return newFileSnapshotStoreWithLogger(base, retain, logger);
}
