import { hasMethod } from '../internal/has-method.ts';
import type { Server, ServerID } from './configuration.ts';
import type { RaftNode } from './node.ts';
import { raftStateToString } from './state.ts';

/** What a server says of itself to the command `quorate`. */
export interface NodeStatus {
  readonly id: ServerID;
  /** Empty while it knows none. */
  readonly clusterID: string;
  /** The option `cluster` of a replica, or empty. */
  readonly clusterName: string;
  /** As in `stats()`; {@link WAITING} for a replica whose node has not started. */
  readonly role: string;
  /** Empty if it knows none. */
  readonly leader: ServerID;
  readonly term: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly commitIndex: number;
  /** It has entries or a snapshot, even if it has not read them yet. */
  readonly hasData: boolean;
  readonly members: readonly Server[];
}

/** The role of a replica whose node has not started. */
export const WAITING = 'Waiting';

/** The status of a server without a node and without data. */
export const EMPTY_STATUS: NodeStatus = {
  id: '',
  clusterID: '',
  clusterName: '',
  role: WAITING,
  leader: '',
  term: 0,
  lastIndex: 0,
  lastTerm: 0,
  commitIndex: 0,
  hasData: false,
  members: [],
};

/** The status of a running node. It needs no leader, and reads no store. */
export function nodeStatusOf(id: ServerID, raft: RaftNode): NodeStatus {
  const { last_log_term: lastTerm } = raft.stats();
  return {
    id,
    clusterID: raft.clusterID(),
    clusterName: '',
    role: raftStateToString(raft.state()),
    leader: raft.leaderWithID().id,
    term: raft.currentTerm(),
    lastIndex: raft.lastIndex(),
    lastTerm: Number(lastTerm),
    commitIndex: raft.commitIndex(),
    hasData: raft.lastIndex() > 0,
    members: raft.getConfiguration().configuration().servers,
  };
}

/** True when a transport can answer requests for the status. */
export function supportsStatus(
  transport: object,
): transport is { useStatus(status: () => NodeStatus): void } {
  return hasMethod(transport, 'useStatus');
}
