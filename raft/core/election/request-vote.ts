import { bytesEqual } from '../../../internal/bytes.ts';
import { hasVote, inConfiguration, type ServerAddress } from '../../configuration.ts';
import { encodePeers } from '../../configuration-codec.ts';
import { type RequestVoteRequest, RequestVoteResponse } from '../../ports/messages.ts';
import type { PeerName } from '../../ports/transport.ts';
import { isSameServer, senderOf } from '../admit/sender-identity.ts';
import type { Effects } from '../effect.ts';
import type { Now } from '../input.ts';
import { lastEntryOf, type NodeState } from '../node-state.ts';
import type { Rule } from '../rule.ts';
import type { Vote } from '../state-parts.ts';
import { followNewerTerm } from '../term.ts';

/** The last entry of a candidate. */
type CandidateLogEnd = Pick<RequestVoteRequest, 'lastLogIndex' | 'lastLogTerm'>;

/** The sender of a vote request. */
interface Candidate extends PeerName {
  readonly request: RequestVoteRequest;
  /** Its encoded address, under which the vote is saved. */
  readonly encoded: Uint8Array;
}

function candidateOf(node: NodeState, request: RequestVoteRequest): Candidate {
  const { addr } = request.rpcHeader;
  const encoded = addr !== null && addr.length > 0 ? addr : request.candidate;
  const sender = senderOf(node.self, request);
  return { request, encoded: encoded ?? new Uint8Array(), ...sender };
}

/**
 * True for a candidate that is not in our configuration, unless its log is newer than ours. Then
 * our configuration may be outdated, and a cluster whose voters all refused would be stuck (thesis
 * §4.1 grants such a vote). In Go only the configuration counts.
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

/** True while a leader other than the candidate is known; a leader counts itself. */
export function hasAnotherLeader(node: NodeState, candidate: PeerName): boolean {
  const leader = { id: node.leaderID, address: node.leaderAddress };
  return (leader.id !== '' || leader.address !== '') && !isSameServer(leader, candidate);
}

/**
 * True when this server already voted for the candidate in this term. The disk stores only the
 * address, as in Go, and another server may use it by now. So a vote from before a restart is not
 * repeated, except for an old Go server without an id.
 */
function isRepeated(vote: Vote, { id, encoded }: Candidate): boolean {
  return vote.id === id && (id !== '' || bytesEqual(vote.candidate, encoded));
}

/**
 * Checks that the candidate is a member, and that no leader is alive, unless that leader started a
 * transfer (§4.2.3).
 */
function isEligible(node: NodeState, candidate: Candidate): boolean {
  const { request, id, address } = candidate;
  if (
    id !== '' &&
    isUnknownCandidate(node, request, !inConfiguration(node.configurations.latest, id))
  ) {
    // Fault: a vote request from an unknown server
    node.log.warn({ from: address }, 'rejecting vote request since node is not in configuration');
    return false;
  }
  if (hasAnotherLeader(node, candidate) && !request.leadershipTransfer) {
    // Fault: a vote request while a leader is alive
    node.log.warn(
      { from: address, leader: node.leaderAddress, 'leader-id': node.leaderID },
      'rejecting vote request since we have a leader',
    );
    return false;
  }
  return true;
}

/**
 * Checks that the candidate's log is at least as up to date as ours (§5.4.1).
 *
 * @param rejecting the beginning of the log message if it is not
 */
export function isUpToDate(
  node: NodeState,
  { lastLogIndex, lastLogTerm }: CandidateLogEnd,
  candidate: ServerAddress,
  rejecting = 'rejecting vote request since',
): boolean {
  const { index, term } = lastEntryOf(node);
  if (term > lastLogTerm) {
    // Fault: a candidate with an older last term
    const terms = { 'last-term': term, 'last-candidate-term': lastLogTerm };
    node.log.warn({ candidate, ...terms }, `${rejecting} our last term is greater`);
    return false;
  }
  if (term === lastLogTerm && index > lastLogIndex) {
    // Fault: a candidate with a shorter log
    const indexes = { 'last-index': index, 'last-candidate-index': lastLogIndex };
    node.log.warn({ candidate, ...indexes }, `${rejecting} our last index is greater`);
    return false;
  }
  return true;
}

/** Decides on a vote in the current term, after a newer term was adopted. */
function grants(node: NodeState, candidate: Candidate, now: Now, out: Effects): boolean {
  const { request, id, encoded, address } = candidate;
  const { latest } = node.configurations;
  if (id !== '' && isUnknownCandidate(node, request, !hasVote(latest, id))) {
    node.log.warn({ from: address }, 'rejecting vote request since node is not a voter');
    return false;
  }
  if (node.vote !== null && node.vote.term === request.term) {
    node.log.info({ term: request.term }, 'duplicate requestVote for same term');
    if (!isRepeated(node.vote, candidate)) return false; // Fault: this server voted for another
    // Fault: a repeated vote request, whose log may now be older
    node.log.warn({ candidate: address }, 'duplicate requestVote from');
    return isUpToDate(node, request, address);
  }
  if (!isUpToDate(node, request, address)) return false;
  node.vote = { term: request.term, candidate: encoded, id };
  out.persistHardState(node.currentTerm, node.vote);
  node.lastContactMs = now.ms;
  return true;
}

/**
 * RequestVote receiver (§5.2, §5.4.1), with the checks in hashicorp's order: in the configuration,
 * known leader, older term, newer term, voter, duplicate vote, last term, last index, persist,
 * grant.
 *
 * A server with a live leader ignores the newer terms of candidates (thesis §4.2.3). Without a
 * leader it adopts the term of any candidate, even one that is not in its configuration and gets no
 * vote. Otherwise a removed server could raise the term of some voters only, and a member that
 * missed those terms would campaign in old terms for ever. In Go the term of an unknown candidate
 * never counts.
 */
export const onRequestVote: Rule<'requestVote'> = (node, { request, requestID }, now, out) => {
  out.push({ kind: 'observe', data: { kind: 'RequestVoteRequest', request } });
  const candidate = candidateOf(node, request);
  const eligible = isEligible(node, candidate);
  if (request.term > node.currentTerm && (eligible || !hasAnotherLeader(node, candidate))) {
    node.log.debug({}, 'lost leadership because received a requestVote with a newer term');
    followNewerTerm(node, request.term, now, out);
  }
  // A request of term 0 only asks whether this server answers.
  const isCurrent = request.term > 0 && request.term >= node.currentTerm;
  const granted = eligible && isCurrent && grants(node, candidate, now, out);
  const legacy = node.config.protocolVersion < 2;
  const reply = new RequestVoteResponse({
    rpcHeader: node.self.header,
    term: node.currentTerm,
    peers: legacy ? encodePeers(node.configurations.latest, node.self) : null,
    granted,
  });
  out.push({ kind: 'reply', requestID, reply });
};
