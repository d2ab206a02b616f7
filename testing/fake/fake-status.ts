import type { RaftNode } from '../../raft/node.ts';
import { EMPTY_STATUS, type NodeStatus } from '../../raft/node-status.ts';
import { raftStateToString } from '../../raft/state.ts';

/** The status of a fake node. It measures nothing, so the other fields are empty. */
export function statusOf(raft: RaftNode): NodeStatus {
  return {
    ...EMPTY_STATUS,
    role: raftStateToString(raft.state()),
    leader: raft.leaderWithID().id,
    term: raft.currentTerm(),
    lastIndex: raft.lastIndex(),
    commitIndex: raft.commitIndex(),
    finishedIndex: raft.appliedIndex(),
    members: raft.getConfiguration().configuration().servers,
  };
}
