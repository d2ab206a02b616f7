import { RaftError } from '../../internal/raft-error.ts';
import { objectOf, readFlag, readNumber, readString } from '../../internal/readers.ts';
import { RaftState } from '../../raft/state.ts';
import { BEGIN_TIMEOUT_MS, expectCluster } from './members.ts';
import { type AdminTarget, adminRequest, type Handler, handlerOf, nodeOf } from './request.ts';

const readTaken = objectOf({ index: readNumber, size: readNumber, isCheckpoint: readFlag });

/** Asks a server of the cluster with this ID to take a snapshot. It needs no leader. */
export const TAKE_SNAPSHOT = adminRequest(42, 'snapshot', readString, readTaken);

/** Answers {@link TAKE_SNAPSHOT}. */
export function takeSnapshotHandler(target: AdminTarget): Handler {
  return handlerOf(TAKE_SNAPSHOT, async (clusterID, caller) => {
    target.logger.info({ caller: caller.name }, 'an operator asks for a snapshot');
    const raft = nodeOf(target);
    expectCluster(target.status(), clusterID);
    // A snapshot needs an applied entry after the newest configuration. An idle cluster has none.
    if (raft.state() === RaftState.Leader) await raft.barrier(BEGIN_TIMEOUT_MS).error();
    await raft.snapshot();
    const [newest] = await target.snapshots.list();
    if (newest === undefined) throw new RaftError('ERR_NO_SNAPSHOT', 'there is no snapshot');
    return {
      index: newest.index,
      size: newest.size,
      isCheckpoint: Boolean(raft.access.fullSnapshots),
    };
  });
}
