import { access, constants } from 'node:fs/promises';
import { join } from 'node:path';
import type { StableStore } from '../../index.ts';
import type { RaftErrorCode } from '../../internal/raft-error.ts';
import { humanizeBytes } from '../../internal/text.ts';
import { asError, DATABASES_RECORD, type DataLoss, readRecord } from '../../raft/internal.ts';
import {
  checkFile,
  freeBytes,
  LOCK_SUFFIX,
  mapFileName,
  newestMapFile,
} from '../../store/internal.ts';
import { procedure } from '../admin/diagnosis/advice.ts';
import { findMaps } from '../admin/reset/reset-directory.ts';
import { RUNBOOKS } from '../admin/runbooks.ts';
import type { DataPaths } from '../admin/stored/data-paths.ts';
import { listSnapshots } from '../admin/stored/read-snapshots.ts';
import { readFailure } from './read-failure.ts';
import { refusal } from './terminal/exit.ts';

/** What is left of a server's snapshots. */
export interface SnapshotState {
  readonly loss: DataLoss | null;
  /** True if at least one snapshot is valid. */
  readonly hasSnapshot: boolean;
}

/** Failures that can come from a database or state machine, which `verify` cannot check. */
const DATA_FAILURES: ReadonlySet<string> = new Set<RaftErrorCode>([
  'ERR_STARTUP',
  'ERR_STATE_CORRUPT',
  'ERR_STORE_CORRUPT',
  'ERR_DATABASE_MISMATCH',
]);
export const ALTERNATIVES = 'recover another server, or restore a backup (both can lose writes)';

/** True if a corrupt or missing snapshot makes startup fail with `code`. */
function isExplainedBySnapshots(code: string, { loss, hasSnapshot }: SnapshotState): boolean {
  if (code === 'ERR_STATE_CORRUPT') return loss !== null;
  return code === 'ERR_STARTUP' && !hasSnapshot;
}

/**
 * Rejects a directory whose last run failed with a data error, even if the cause has been fixed,
 * because the CLI has no state machine and cannot find its database. A successful startup clears
 * the record, and needs no quorum. A database that was lost since then fails the next startup,
 * before the recovery changes anything. Only a copy may try a fix for `restore`: a member with an
 * unproven fix could become the leader, and send an incomplete snapshot to an intact server.
 */
async function checkLastRun(
  directory: string,
  fault: SnapshotState | null,
  isCopy: boolean,
): Promise<void> {
  const failure = await readFailure(directory);
  if (failure === null || !DATA_FAILURES.has(failure.code)) return;
  if (fault !== null && isExplainedBySnapshots(failure.code, fault)) return;
  const reason = `the last run could not use this server's data: ${failure.detail} (${failure.code})`;
  if (failure.detail.includes('failed to restore snapshot')) {
    // A copy is where a fix for `restore` is tested.
    if (isCopy) return;
    throw refusal(reason, `keep this data, and follow ${RUNBOOKS.unrestorableSnapshot}`);
  }
  // Until it is recovered, a copy has a member's identity and must not be started.
  if (isCopy) throw refusal(reason, ALTERNATIVES);
  throw refusal(reason, [
    procedure('do not reset the last copy of the data. If you can fix the cause', [
      'fix it',
      'start the server once',
      'stop the server',
      'run recover again',
    ]),
    `otherwise, ${ALTERNATIVES}`,
  ]);
}

async function checkDatabases(directory: string, stable: StableStore): Promise<void> {
  const databases = await readRecord(stable, DATABASES_RECORD);
  if (databases === 'recovering') {
    throw refusal('recoverCluster() did not finish here', 'call it again with the same database');
  }
  if (databases.length === 0) return;
  for (const map of await findMaps(directory)) {
    const file = join(map, mapFileName(await newestMapFile(map)));
    await checkFile(file, file + LOCK_SUFFIX).catch((error: unknown) => {
      const reason = `the durableMap in ${map} cannot be opened: ${asError(error).message}`;
      throw refusal(reason, `fix the cause, ${ALTERNATIVES}`);
    });
  }
}

/** A recovery writes a snapshot. The newest one is the best estimate of its size. */
async function checkSnapshotSpace(snapshots: string): Promise<void> {
  await access(snapshots, constants.W_OK);
  const [newest] = await listSnapshots(snapshots);
  const availableBytes = await freeBytes(snapshots);
  if (newest === undefined || availableBytes >= newest.size) return;
  throw refusal(
    `the recovery needs about ${humanizeBytes(newest.size)} for a snapshot, but ${snapshots} has ` +
      `${humanizeBytes(availableBytes)} free`,
    'free space or enlarge the disk, then retry',
  );
}

/**
 * Throws if the startup that recovers a directory would fail for a reason that `verify` cannot see.
 *
 * @param fault set if a snapshot is corrupt or missing, which may explain a failed last run
 */
export async function checkStartup(
  directory: string,
  { snapshots }: DataPaths,
  stable: StableStore,
  fault: SnapshotState | null,
  isCopy: boolean,
): Promise<void> {
  await checkDatabases(directory, stable);
  await checkLastRun(directory, fault, isCopy);
  if (snapshots !== null) await checkSnapshotSpace(snapshots);
}
