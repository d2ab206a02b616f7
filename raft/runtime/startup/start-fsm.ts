import { RaftError } from '../../../internal/raft-error.ts';
import { wrapError } from '../../errors.ts';
import { reasonOf } from '../../failure.ts';
import { newestSnapshot, type SnapshotMeta } from '../../ports/snapshot.ts';
import { RESTORING, readRecord, type StableStore, writeRecord } from '../../ports/stable.ts';
import { type RestoreSources, restoreNewestSnapshot } from '../snapshot/restore-fsm.ts';

/**
 * Restores the FSM from the newest readable snapshot at startup. Returns that snapshot and all
 * older ones.
 *
 * @param keepsOwnState if true, the FSM is restored only if the last run stopped during a restore
 */
export async function startFsm(
  sources: RestoreSources & { readonly stable: StableStore },
  keepsOwnState: boolean,
): Promise<readonly SnapshotMeta[]> {
  const { snaps, stable } = sources;
  let mark = await readRecord(stable, RESTORING);
  if (mark === 'storing') {
    // If no snapshot has reached the store, nothing has changed.
    mark = (await newestSnapshot(snaps)) === null ? 'none' : 'restoring';
    await writeRecord(stable, RESTORING, mark);
  }
  const wasRestoring = mark !== 'none';
  if (keepsOwnState && !wasRestoring) return snaps.list();
  const failures: Error[] = [];
  const snapshots = await restoreNewestSnapshot(sources, (error) => failures.push(error));
  const [cause] = failures;
  // An FSM that persists its own state cannot fall back to an older snapshot: the next startup
  // would assume that it has the newest.
  if (snapshots === null || (keepsOwnState && cause !== undefined)) {
    if (cause !== undefined && reasonOf(cause).code === 'ERR_STORE_FULL') {
      throw wrapError('ERR_STORE_FULL', 'not enough disk space to restore a snapshot', cause);
    }
    throw new RaftError('ERR_STARTUP', 'failed to load any existing snapshots', { cause });
  }
  if (keepsOwnState && snapshots.length === 0) {
    throw new RaftError(
      'ERR_STATE_CORRUPT',
      'a snapshot restore was interrupted, and the snapshot store is empty: ' +
        'put the snapshot back, or start once with an empty state machine and without ' +
        'noSnapshotRestoreOnStart',
    );
  }
  if (wasRestoring) await writeRecord(stable, RESTORING, 'none');
  return snapshots;
}
