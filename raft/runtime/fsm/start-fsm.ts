import { RaftError } from '../../../internal/raft-error.ts';
import type { SnapshotMeta } from '../../ports/snapshot.ts';
import { KEY_RESTORING, readUint64, type StableStore } from '../../ports/stable.ts';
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
  const wasRestoring = (await readUint64(stable, KEY_RESTORING)) > 0;
  if (keepsOwnState && !wasRestoring) return snaps.list();
  const failures: Error[] = [];
  const snapshots = await restoreNewestSnapshot(sources, (error) => failures.push(error));
  const [cause] = failures;
  // An older snapshot does not do for such an FSM: the next start would take it for the newest.
  if (snapshots === null || (keepsOwnState && cause !== undefined)) {
    throw new RaftError('ERR_STARTUP', 'failed to load any existing snapshots', { cause });
  }
  if (keepsOwnState && snapshots.length === 0) {
    throw new RaftError(
      'ERR_STATE_DAMAGED',
      'the last run ended while the state machine restored a snapshot, and this server has no ' +
        'snapshot of its own: delete the data of the state machine, and start once without ' +
        'noSnapshotRestoreOnStart',
    );
  }
  if (wasRestoring) await stable.setUint64(KEY_RESTORING, 0);
  return snapshots;
}
