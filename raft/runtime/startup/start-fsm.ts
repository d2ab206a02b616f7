import { RaftError } from '../../../internal/raft-error.ts';
import { hasCode, wrapError } from '../../errors.ts';
import { reasonOf } from '../../failure.ts';
import { newestSnapshot, type SnapshotMeta } from '../../ports/snapshot.ts';
import { RESTORING, readRecord, type StableStore, writeRecord } from '../../ports/stable.ts';
import {
  assertSnapshotAccess,
  type RestoreSources,
  restoreNewestSnapshot,
} from '../snapshot/restore-fsm.ts';

/** The result of {@link startFsm}. */
interface StartedFsm {
  /** The snapshot that the FSM has, and all older ones. */
  readonly snapshots: readonly SnapshotMeta[];
  /** The failure of `FSM.restore` on a newer snapshot that the store could open. */
  readonly restoreError?: Error | undefined;
}

/**
 * Restores the FSM from the newest readable snapshot at startup.
 *
 * @param keepsOwnState if true, the FSM is restored only if the last run stopped during a restore
 */
export async function startFsm(
  sources: RestoreSources & { readonly stable: StableStore },
  keepsOwnState: boolean,
): Promise<StartedFsm> {
  const { snaps, stable } = sources;
  let mark = await readRecord(stable, RESTORING);
  if (mark === 'storing') {
    // If no snapshot has reached the store, nothing has changed.
    mark = (await newestSnapshot(snaps)) === null ? 'none' : 'restoring';
    await writeRecord(stable, RESTORING, mark);
  }
  const wasRestoring = mark !== 'none';
  if (keepsOwnState && !wasRestoring) return { snapshots: await snaps.list() };
  const failures: Error[] = [];
  const snapshots = await restoreNewestSnapshot(sources, (error) => failures.push(error));
  const [cause] = failures;
  // An FSM that persists its own state cannot fall back to an older snapshot: the next startup
  // would assume that it has the newest.
  if (snapshots === null || (keepsOwnState && cause !== undefined)) {
    if (cause !== undefined && reasonOf(cause).code === 'ERR_STORE_FULL') {
      throw wrapError('ERR_STORE_FULL', 'not enough disk space to restore a snapshot', cause);
    }
    await assertSnapshotAccess(snaps);
    throw new RaftError('ERR_STARTUP', 'failed to load any existing snapshots', { cause });
  }
  if (keepsOwnState && snapshots.length === 0) {
    await assertSnapshotAccess(snaps);
    throw new RaftError(
      'ERR_STATE_CORRUPT',
      'a snapshot restore was interrupted, and the snapshot store is empty: ' +
        'put the snapshot back, or start once with an empty state machine and without ' +
        'noSnapshotRestoreOnStart',
    );
  }
  if (wasRestoring) await writeRecord(stable, RESTORING, 'none');
  return { snapshots, restoreError: failures.find((error) => hasCode(error, 'ERR_FSM_RESTORE')) };
}
