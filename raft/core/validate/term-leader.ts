import { utf8ToString } from '../../../internal/bytes.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { inConfiguration } from '../../configuration.ts';
import type { AppendEntriesRequest, InstallSnapshotRequest } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import { senderOf } from '../identity/sender-identity.ts';
import type { NodeState } from '../shared/node-state.ts';

/**
 * Returns an error if the sender is a second leader in the current term (§5.2), or null. This can
 * happen when a wrong address connects two clusters, or when a restored disk has lost a vote. The
 * two leaders' entries can share an index and term but differ in data, so a log must accept only
 * one leader. The first leader is kept, unless it is not a member and the second one is.
 */
export function secondLeaderError(
  node: NodeState,
  request: AppendEntriesRequest | InstallSnapshotRequest,
  nowMs: number,
): RaftError | null {
  const { termLeader: known, currentTerm: term } = node;
  if (request.term !== term || known.term !== term) return null;
  const id = utf8ToString(request.rpcHeader.id);
  const { latest } = node.configurations;
  if (node.role !== RaftState.Leader) {
    // Legacy Go servers send no ID, and their address may change.
    if (id === '' || known.id === '' || id === known.id) return null;
    if (!inConfiguration(latest, known.id) && inConfiguration(latest, id)) return null;
  }
  const { address } = senderOf(node.self, request);
  node.limitedLogger.error(
    'term leader',
    nowMs,
    { term, leader: known.id, rival: id, 'rival-address': address },
    'rejecting entries from a second leader in the same term: check for a peer address that ' +
      'points to another cluster',
  );
  return new RaftError(
    'ERR_MULTIPLE_LEADERS',
    `"${id}" at ${address} claims to be the leader of term ${term}, ` +
      `but "${known.id}" is already the leader`,
  );
}
