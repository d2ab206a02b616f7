/**
 * Remembers the servers that may have a newer log, but that this server's configuration does not
 * lead to, because it has missed their addition or move. A recovery from this server would lose
 * their writes. `quorate recover` sees only the stopped server's directory, so they are stored.
 */
import { hasVote, serverOf } from '../../configuration.ts';
import type { RPCRequest } from '../../ports/messages.ts';
import type { PeerName } from '../../ports/transport.ts';
import type { Effects } from '../shared/effect.ts';
import type { FoundLog } from '../shared/input.ts';
import { isBehind, lastEntryOf, type NodeState } from '../shared/node-state.ts';
import { judge } from './rule.ts';
import { shownBy } from './sender-identity.ts';
import { updateKnown } from './update-known.ts';

const MAX_SENDERS = 8;

function isRecording({ leaderAddress, configurations, isDiskStalled }: NodeState): boolean {
  return leaderAddress === '' && configurations.latest.servers.length > 0 && !isDiskStalled;
}

function record(node: NodeState, { id, address }: PeerName, out: Effects): void {
  const listed = serverOf(node.configurations.latest, id)?.address;
  if (id === '' || id === node.self.id || listed === address) return;
  if (node.known.leftOut?.ids.includes(id)) return;
  const { unlisted = [] } = node.known;
  if (unlisted.some((one) => one.id === id && one.address === address)) return;
  updateKnown(node, { unlisted: [...unlisted, { id, address }].slice(-MAX_SENDERS) }, out);
}

/** A sender that was rejected counts even with an equal log: it cannot get this server's vote. */
function mayBeAhead(node: NodeState, request: RPCRequest, isRejected: boolean): boolean {
  if (request.kind !== 'RequestVoteRequest' && request.kind !== 'RequestPreVoteRequest') {
    return isRejected;
  }
  const { index, term } = lastEntryOf(node);
  const isEqual = request.lastLogIndex === index && request.lastLogTerm === term;
  return isEqual ? isRejected : !isBehind(node, request);
}

/**
 * Stores the sender of a request that reached this server while it had no leader.
 *
 * @param isRejected true if the request fails with `ERR_CLUSTER_MISMATCH`
 */
export function recordUnlisted(
  node: NodeState,
  request: RPCRequest,
  isRejected: boolean,
  out: Effects,
): void {
  if (!isRecording(node) || !mayBeAhead(node, request, isRejected)) return;
  const sender = shownBy(node, request);
  // Any other rejection is of another cluster, or of a server that a recovery has left out.
  if (!isRejected || judge(node, sender) === 'wait') record(node, sender, out);
}

/** Stores the servers that a roll call has found. Nothing else reveals a nonvoter: it sends no requests. */
export function recordFound(node: NodeState, found: readonly FoundLog[], out: Effects): void {
  if (!isRecording(node)) return;
  const own = lastEntryOf(node);
  const { latest } = node.configurations;
  for (const server of found) {
    // The roll call itself reports a voter that has left the address at which both list it.
    const isReported =
      hasVote(latest, server.id) && serverOf(latest, server.id)?.address === server.listedAt;
    const mayBeNewer = (server.term - own.term || server.lastIndex - own.index) > 0;
    if (mayBeNewer && !isReported) record(node, server, out);
  }
}

/**
 * A server that commits has a leader, and gets its members from there. That also ends the
 * rejections. A sender that really is foreign is reported again with its next request.
 */
export function forgetUnlistedSenders(node: NodeState, out: Effects): void {
  const { unlisted } = node.known;
  if (unlisted === undefined) return;
  for (const sender of unlisted) node.rejectedPeers.forget(sender);
  updateKnown(node, { unlisted: undefined }, out);
}
