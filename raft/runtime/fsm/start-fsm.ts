import { RaftError } from '../../../internal/raft-error.ts';
import { wrapError } from '../../errors.ts';
import { reasonOf } from '../../failure.ts';
import { newestSnapshot, type SnapshotMeta } from '../../ports/snapshot.ts';
import { RESTORING, readRecord, type StableStore, writeRecord } from '../../ports/stable.ts';
import { type RestoreSources, restoreNewestSnapshot } from './restore-fsm.ts';

/**
 * Gives the FSM of a starting node the state of the newest readable snapshot. Returns that snapshot
 * and all older ones.
 *
 * @param keepsOwnState such an FSM is restored only if the last run ended during a restore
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
  // An older snapshot does not do for such an FSM: the next start would take it for the newest.
  if (snapshots === null || (keepsOwnState && cause !== undefined)) {
    if (cause !== undefined && reasonOf(cause).code === 'ERR_STORE_FULL') {
      throw wrapError('ERR_STORE_FULL', 'the disk has no room to restore a snapshot', cause);
    }
    throw new RaftError('ERR_STARTUP', 'failed to load any existing snapshots', { cause });
  }
  if (keepsOwnState && snapshots.length === 0) {
    throw new RaftError(
      'ERR_STATE_DAMAGED',
      'the last run ended while the state machine restored a snapshot, and the store has none: ' +
        'put it back, or start once with a new state machine and without ' +
        'noSnapshotRestoreOnStart',
    );
  }
  if (wasRestoring) await writeRecord(stable, RESTORING, 'none');
  return snapshots;
}
