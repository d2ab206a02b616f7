import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { invalidConfig } from '../../../internal/checks.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { systemRandom } from '../../../internal/random.ts';
import { assertNonEmptyString, fieldsOf, integerInRange } from '../../../internal/validators.ts';
import { nullIfMissing } from '../../../store/internal.ts';
import { checkBackup, readArchiveFile } from '../../admin/archive/archive-file.ts';
import { LOST_AND_FOUND, SNAPSHOTS } from '../../admin/stored/data-paths.ts';
import { readStore } from '../arguments/replica-options.ts';
import { openDirectory } from '../open-directory.ts';
import type { ReplicaStore } from '../options.ts';
import { backupState } from './backup-state.ts';
import { notEmptyError, restoreStore } from './restore.ts';

/**
 * Options for {@link restoreReplica}.
 *
 * @experimental
 */
export interface RestoreOptions {
  /** The path of a backup file, as produced by `Replica.backup`. */
  readonly backup: string;
  /** The replica's data directory. It must be empty, and is created if missing. */
  readonly data?: string;
  /** An empty store to use instead of `data`. It is left open. */
  readonly store?: ReplicaStore;
  /** The new cluster issues only fencing tokens above this value. Range: 0 to 2^52. Default: 0. */
  readonly tokensAbove?: number;
}

/** Leaves half of the safe integer range for later tokens. */
export const MAX_TOKEN = 2 ** 52;

const readRestoreOptions = fieldsOf<RestoreOptions>(
  {
    backup: assertNonEmptyString,
    data: assertNonEmptyString,
    store: readStore,
    tokensAbove: integerInRange(0, MAX_TOKEN),
  },
  ['backup'],
);

async function namesIn(directory: string): Promise<string[]> {
  const names = (await readdir(directory).catch(nullIfMissing)) ?? [];
  return names.filter((name) => name !== LOST_AND_FOUND);
}

/** Finds a file that shows that `data` is neither empty nor a replica's directory. */
async function findOtherFile(data: string): Promise<string | undefined> {
  const names = await namesIn(data);
  // In an existing replica directory, only the store must be empty: a reset leaves other files.
  if (names.includes('raft')) return undefined;
  // A new directory may already have its link to the snapshots' disk.
  const hasSnapshots = (await namesIn(join(data, SNAPSHOTS))).length > 0;
  return names.find((name) => name !== SNAPSHOTS || hasSnapshots);
}

/**
 * Writes a backup to one replica's empty directory or store, like `quorate restore`. On its next
 * start, that replica bootstraps a new cluster from the backup. Start the other replicas with empty
 * directories so that they join it. Do not call `init()`.
 *
 * @experimental
 * @returns resolves when the backup is on disk. Rejects without changing anything with
 *   `ERR_INVALID_BACKUP` for a corrupt file, `ERR_MALFORMED_SNAPSHOT` for a backup of Raft nodes
 *   that are not replicas, `ERR_CANT_BOOTSTRAP` if the target already has data, and
 *   `ERR_INVALID_ARGUMENT` or `ERR_INVALID_CONFIG` for invalid options. Also rejects with
 *   `newWALStore` and I/O errors. If the write is interrupted, the replica cannot start until you
 *   repeat the restore.
 */
export async function restoreReplica(options: RestoreOptions): Promise<void> {
  const { backup, data, store, tokensAbove } = readRestoreOptions('options', options);
  const write = (into: ReplicaStore) =>
    readArchiveFile(backup, (read) => restoreStore(into, read, systemRandom, tokensAbove));
  const target = store ?? data;
  if (target === undefined || (store !== undefined && data !== undefined)) {
    throw invalidConfig('exactly one of data and store is required');
  }
  const other = data === undefined ? undefined : await findOtherFile(data);
  if (other !== undefined) throw notEmptyError(`${data} with ${other}`);
  await readArchiveFile(backup, ({ state }) => checkBackup({ state: backupState(state) }));
  if (typeof target !== 'string') return await write(target);
  const opened = await openDirectory(target, silentLogger);
  await write(opened).finally(() => opened.close());
}
