import { hasCode } from '../../errors.ts';
import type { RPCRequest } from '../../ports/messages.ts';
import { validateCandidate } from '../election/candidates.ts';
import { replyToRequestVote } from '../election/request-vote.ts';
import { askMembers } from '../identity/introductions.ts';
import { recordSender, shownBy } from '../identity/sender-identity.ts';
import { recordUnlisted } from '../identity/unlisted-senders.ts';
import type { Effects } from '../shared/effect.ts';
import type { Now } from '../shared/input.ts';
import type { NodeState } from '../shared/node-state.ts';
import type { RequestID } from '../shared/state-parts.ts';
import { historyConflictError } from '../validate/committed-entries.ts';
import { requestSenderError } from '../validate/senders.ts';
import { secondLeaderError } from '../validate/term-leader.ts';
import { malformedEntriesError, malformedSnapshotError } from '../validate/well-formed.ts';
import { replyToAppendEntries } from './append-entries.ts';

/**
 * Runs the request checks that the paper omits because it assumes every sender is a correct cluster
 * member. Returns true if the request should reach its handler; otherwise a reply or error has
 * already been queued.
 */
export function validateRPC(
  node: NodeState,
  { request, requestID }: { readonly request: RPCRequest; readonly requestID: RequestID },
  now: Now,
  out: Effects,
): boolean {
  const senderError = requestSenderError(node, request, now.ms);
  if (senderError === null) recordSender(node, request);
  const error = senderError ?? payloadError(node, request, now.ms);
  if (error !== null) {
    out.fail(requestID, error);
    if (hasCode(error, 'ERR_CLUSTER_MISMATCH')) {
      askMembers(node, shownBy(node, request), now.ms, out);
      recordUnlisted(node, request, true, out);
    }
    return false;
  }
  recordUnlisted(node, request, false, out);
  if (request.kind === 'AppendEntriesRequest' && request.term === 0) {
    // Term 0 has no leader: this is a leader probing a new server's identity. Treating it as a
    // normal request would make an empty server follow the first sender and reject the next.
    replyToAppendEntries(node, requestID, { success: false }, out);
    return false;
  }
  if (request.kind !== 'RequestVoteRequest') return true;
  // Observers also see the vote requests that are rejected here.
  out.push({ kind: 'observe', data: { kind: 'RequestVoteRequest', request } });
  if (validateCandidate(node, request, now, out)) return true;
  replyToRequestVote(node, { request, requestID }, false, out);
  return false;
}

/**
 * Returns an error for entries or a snapshot that no correct leader would send, or null. A stale
 * leader gets a normal reply instead, because it needs this server's term in order to step down.
 */
function payloadError(node: NodeState, request: RPCRequest, nowMs: number): Error | null {
  if (request.kind === 'AppendEntriesRequest') {
    if (request.term < node.currentTerm || request.term === 0) return null;
    const malformed = malformedEntriesError(node, request);
    if (malformed !== null) return malformed;
  } else if (request.kind === 'InstallSnapshotRequest') {
    const malformed = malformedSnapshotError(request);
    if (malformed !== null || request.term < node.currentTerm) return malformed;
  } else {
    return null;
  }
  return secondLeaderError(node, request, nowMs) ?? historyConflictError(node, request, nowMs);
}
