import type { AppendEntriesRequest, InstallSnapshotRequest } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import { senderOf } from '../identity/sender-identity.ts';
import type { Effects } from '../shared/effect.ts';
import type { Now } from '../shared/input.ts';
import type { NodeState } from '../shared/node-state.ts';
import { becomeFollower, setLeader } from './role.ts';

/**
 * Rule for all servers (§5.1): a server that sees a newer term becomes a follower. The role changes
 * first, then the term is saved, without a vote; both happen before any reply.
 */
export function followNewerTerm(node: NodeState, term: number, now: Now, out: Effects): void {
  becomeFollower(node, now, out);
  if (term === node.currentTerm) return;
  node.currentTerm = term;
  out.persistHardState(term, null);
}

/** Accepts the sender as leader, since only a term's leader sends entries and snapshots. */
export function followLeader(
  node: NodeState,
  request: AppendEntriesRequest | InstallSnapshotRequest,
  now: Now,
  out: Effects,
): void {
  if (request.term > node.currentTerm || node.role !== RaftState.Follower) {
    followNewerTerm(node, request.term, now, out);
  }
  const { address, id } = senderOf(node.self, request);
  setLeader(node, address, id, out);
}
