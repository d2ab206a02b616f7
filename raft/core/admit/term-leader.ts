import { utf8ToString } from '../../../internal/bytes.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { inConfiguration } from '../../configuration.ts';
import type { AppendEntriesRequest, InstallSnapshotRequest } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import type { NodeState } from '../node-state.ts';
import { senderOf } from './sender-identity.ts';

/**
 * Rejects a second leader in one term (§5.2). It appears when two clusters were mixed up by an
 * address, or when a restored disk has forgotten a vote. Entries of the two leaders can have the
 * same index and term but different data, so a log must take only one leader's. The first one
 * counts, unless only the second is a member. Returns the error to reply with, or null.
 */
export function validateLeader(
  node: NodeState,
  request: AppendEntriesRequest | InstallSnapshotRequest,
  nowMs: number,
): RaftError | null {
  const { termLeader: known, currentTerm: term } = node;
  if (request.term !== term || known.term !== term) return null;
  const id = utf8ToString(request.rpcHeader.id);
  const { latest } = node.configurations;
  if (node.role !== RaftState.Leader) {
    // Old Go servers send no id, and their address may change.
    if (id === '' || known.id === '' || id === known.id) return null;
    if (!inConfiguration(latest, known.id) && inConfiguration(latest, id)) return null;
  }
  // Two leaders in one term.
  const { address } = senderOf(node.self, request);
  node.limitedLogger.error(
    'term leader',
    nowMs,
    { term, leader: known.id, rival: id, 'rival-address': address },
    'rejecting entries of a second leader in one term: look for an address that leads from one ' +
      'cluster into another',
  );
  return new RaftError(
    'ERR_SECOND_LEADER',
    `expected entries of "${known.id}", which leads term ${term}, ` +
      `got some of "${id}" at ${address}`,
  );
}
