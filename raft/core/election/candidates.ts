import { hasVote, inConfiguration } from '../../configuration.ts';
import type { RequestVoteRequest } from '../../ports/messages.ts';
import type { PeerName } from '../../ports/transport.ts';
import { isSameServer, senderOf } from '../identity/sender-identity.ts';
import type { Effects } from '../shared/effect.ts';
import type { Now } from '../shared/input.ts';
import { lastEntryOf, type NodeState } from '../shared/node-state.ts';
import { adoptCandidateTerm, type CandidateLogEnd } from './request-vote.ts';

/**
 * Returns true if the candidate is missing from our configuration and its log is not newer than
 * ours. A newer log means our configuration may be stale, and rejecting the candidate could leave
 * the cluster without a leader (thesis §4.1 grants such a vote). Go checks only the configuration.
 */
export function isUnknownCandidate(
  node: NodeState,
  candidate: CandidateLogEnd,
  isMissing: boolean,
): boolean {
  if (!isMissing || node.configurations.latest.servers.length === 0) return false;
  const last = lastEntryOf(node);
  const { lastLogTerm: term, lastLogIndex: index } = candidate;
  return !(term > last.term || (term === last.term && index > last.index));
}

/** Returns true if a leader other than the candidate is known, including this server itself. */
export function hasAnotherLeader(node: NodeState, candidate: PeerName): boolean {
  const leader = { id: node.leaderID, address: node.leaderAddress };
  return (leader.id !== '' || leader.address !== '') && !isSameServer(leader, candidate);
}

/**
 * Checks that the candidate is a member, and that no leader is alive, unless that leader started a
 * transfer (§4.2.3).
 */
function isEligible(
  node: NodeState,
  request: RequestVoteRequest,
  candidate: PeerName,
  now: Now,
): boolean {
  const { id, address } = candidate;
  if (
    id !== '' &&
    isUnknownCandidate(node, request, !inConfiguration(node.configurations.latest, id))
  ) {
    node.rejectedPeers.record(candidate, 'not-a-member', now.ms);
    node.logger.warn(
      { from: address },
      'rejecting vote request since node is not in configuration',
    );
    return false;
  }
  if (hasAnotherLeader(node, candidate) && !request.leadershipTransfer) {
    node.logger.warn(
      { from: address, leader: node.leaderAddress, 'leader-id': node.leaderID },
      'rejecting vote request since we have a leader',
    );
    return false;
  }
  return true;
}

/**
 * Returns true if the candidate is eligible for a vote. The checks run in hashicorp/raft's order:
 * membership, known leader, term, suffrage.
 *
 * A server with a live leader ignores a candidate's newer term (thesis §4.2.3). Without a leader it
 * adopts the term of any candidate, even a non-member whose request it rejects. Otherwise a removed
 * server could raise the term on only some voters, and a member that missed those terms would
 * campaign in stale terms forever. Go always ignores an unknown candidate's term.
 */
export function validateCandidate(
  node: NodeState,
  request: RequestVoteRequest,
  now: Now,
  out: Effects,
): boolean {
  const candidate = senderOf(node.self, request);
  if (!isEligible(node, request, candidate, now)) {
    if (!hasAnotherLeader(node, candidate)) adoptCandidateTerm(node, request, now, out);
    return false;
  }
  // A request with term 0 is only a reachability probe.
  if (request.term === 0) return false;
  const { id, address } = candidate;
  if (request.term < node.currentTerm || id === '') return true;
  if (!isUnknownCandidate(node, request, !hasVote(node.configurations.latest, id))) return true;
  adoptCandidateTerm(node, request, now, out);
  node.logger.warn({ from: address }, 'rejecting vote request since node is not a voter');
  return false;
}
