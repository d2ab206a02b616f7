/**
 * Recognizes a voter that has lost its data but kept its ID (invariant 41: an emptied voter counts
 * only after readmission). `replication/lost-disk.ts` readmits it.
 *
 * A server that starts empty marks its messages as new until it has caught up with a leader. The
 * leader lists the voters that have dropped the mark, and every server saves that list. A marked
 * message from a listed voter therefore proves a loss, and no other message is ever discounted.
 */
import { bytesEqual, utf8ToString } from '../../../internal/bytes.ts';
import { isBytes } from '../../../internal/type-guards.ts';
import { hasVote, inConfiguration, type ServerID } from '../../configuration.ts';
import type {
  AppendEntriesRequest,
  RequestPreVoteRequest,
  RequestVoteRequest,
  RPCHeader,
  WithRPCHeader,
} from '../../ports/messages.ts';
import type { Effects } from '../shared/effect.ts';
import { isBehind, type NodeState } from '../shared/node-state.ts';
import type { Readmission } from '../shared/progress-parts.ts';
import type { Progress } from '../shared/state-parts.ts';
import { decodeLists, encodeLists, NO_LISTS } from './known-servers.ts';
import { newerLeftOut } from './left-out.ts';
import { updateKnown } from './update-known.ts';

/** The log message about an emptied voter, from the voter itself, a leader or a candidate. */
const EMPTIED_VOTER =
  'a voter has lost its data, and does not count until a leader has readmitted it. If the intact ' +
  'voters are not a majority, writes stop until they are, or until an operator recovers the ' +
  'cluster; see docs/operations/disaster-recovery.md#a-disk-is-lost';

/** Returns the list with `added`, and without the servers that can no longer vote, since their IDs may be reused. */
function votersWith(node: NodeState, added: readonly ServerID[]): ServerID[] {
  const { latest, committed } = node.configurations;
  const voters = new Set(
    node.known.voters.filter((id) => hasVote(latest, id) || hasVote(committed, id)),
  );
  for (const id of added) if (id !== node.self.id) voters.add(id);
  return [...voters].sort();
}

/** Drops this server's mark permanently. */
export function dropMark(node: NodeState, out: Effects): void {
  if (!node.known.isNew) return;
  const { isNew: _, ...header } = node.self.header;
  node.self.header = header;
  node.emptiedVoters.delete(node.self.id);
  updateKnown(node, { isNew: false }, out);
}

/** Returns true if the sender of a message has had data, and has lost it. */
export function isEmptied(node: NodeState, id: ServerID, message: WithRPCHeader): boolean {
  return message.getRPCHeader().isNew === true && node.known.voters.includes(id);
}

/** Reports an emptied voter in the log and the status. */
export function reportEmptied(node: NodeState, id: ServerID, nowMs: number): void {
  node.emptiedVoters.add(id);
  node.limitedLogger.error(`emptied ${id}`, nowMs, { voter: id }, EMPTIED_VOTER);
}

/** Returns the voters that this server has found emptied, and has not seen readmitted. */
export function emptiedVotersOf({ emptiedVoters, configurations, self }: NodeState): ServerID[] {
  // An emptied server may not know yet that it is a voter.
  return [...emptiedVoters].filter((id) => id === self.id || hasVote(configurations.latest, id));
}

/** Returns false if a reply to a candidate comes from an emptied voter. */
export function voteCounts(
  node: NodeState,
  from: ServerID,
  reply: WithRPCHeader,
  nowMs: number,
): boolean {
  const counts = !isEmptied(node, from, reply);
  if (counts) node.emptiedVoters.delete(from);
  else reportEmptied(node, from, nowMs);
  return counts;
}

/**
 * Returns the header of a reply to a candidate, with the list if that one may lack it. A founder that
 * no leader has reached would take an emptied voter for another founder. A follower tells only a
 * server that was removed, because any other may be rebuilding a cluster that has no leader.
 */
export function voteReplyHeader(
  node: NodeState,
  request: RequestVoteRequest | RequestPreVoteRequest,
): RPCHeader {
  const { id, isNew } = request.rpcHeader;
  const { self, known, leadership, configurations, formerMembers } = node;
  if (known.isNew) return self.header;
  const candidate = utf8ToString(id);
  const wasRemoved =
    formerMembers.get(candidate) !== undefined &&
    !inConfiguration(configurations.latest, candidate) &&
    isBehind(node, request);
  if (!wasRemoved && isNew !== true) return self.header;
  if (!wasRemoved && leadership === null) return self.header;
  // A removed server may still count voters that have been removed and emptied since.
  const former = wasRemoved ? formerMembers.list.map((member) => member.id) : [];
  const voters = [self.id, ...known.voters, ...former];
  return { ...self.header, knownServers: encodeLists({ voters }) };
}

/** Saves the list from {@link voteReplyHeader}. */
export function receiveVoters(node: NodeState, message: WithRPCHeader, out: Effects): void {
  const { voters } = decodeLists(message.getRPCHeader().knownServers);
  const listed = voters.filter((id) => hasVote(node.configurations.latest, id));
  if (listed.length > 0) updateKnown(node, { voters: votersWith(node, listed) }, out);
}

/** Returns the lists of a request if they replace the `last` ones of its term, and otherwise those. */
function newestLists(
  last: NodeState['lastLists'],
  { knownServers: sent }: RPCHeader,
): Uint8Array | null {
  // The leader omits lists that have not changed, and a custom transport may have mangled them.
  if (sent === undefined || !isBytes(sent) || sent.length === 0) return last?.bytes ?? null;
  if (last === null) return sent;
  if (bytesEqual(last.bytes, sent)) return last.bytes;
  // A request that has timed out can still arrive after later ones.
  return (decodeLists(sent).version ?? 0) < last.version ? last.bytes : sent;
}

/**
 * Saves the leader's lists. Its voters are added to the follower's own, because a new leader may have
 * missed one. Returns true if the leader lists this server although it is new.
 */
export function receiveLists(
  node: NodeState,
  { rpcHeader, term }: AppendEntriesRequest,
  nowMs: number,
  out: Effects,
): boolean {
  const { self, configurations, emptiedVoters } = node;
  let last = node.lastLists?.term === term ? node.lastLists : null;
  const bytes = newestLists(last, rpcHeader);
  if (last?.committed !== configurations.committed || last.bytes !== bytes) {
    const lists = decodeLists(bytes);
    const { voters, unchecked, unfound } = lists;
    // A Go leader checks no nonvoter before it sends entries, and finishes no earlier join.
    const { joining } = lists === NO_LISTS ? node.known : lists;
    const leftOut = newerLeftOut(node.known.leftOut, lists.leftOut);
    updateKnown(
      node,
      { voters: votersWith(node, voters), unchecked, joining, leftOut, unfound },
      out,
    );
    last = {
      term,
      bytes,
      committed: configurations.committed,
      namesSelf: voters.includes(self.id),
      version: lists.version ?? 0,
    };
    node.lastLists = last;
  }
  if (emptiedVoters.size > 0) emptiedVoters.clear();
  const isListed = node.known.isNew && last.namesSelf;
  if (isListed) reportEmptied(node, self.id, nowMs);
  return isListed;
}

/** Drops the mark if an accepted request, which ends at `lastIndex`, has caught this server up. */
export function dropMarkIfCaughtUp(
  node: NodeState,
  { entries, prevLogTerm, term, leaderCommitIndex }: AppendEntriesRequest,
  lastIndex: number,
  out: Effects,
): void {
  if (!node.known.isNew || lastIndex < leaderCommitIndex) return;
  if ((entries?.at(-1)?.term ?? prevLogTerm) === term) dropMark(node, out);
}

/** Lists a voter that has caught up with this leader. */
export function listIfIntact(node: NodeState, peer: Progress, out: Effects): void {
  const { id } = peer.server;
  // The ID of a removed server may have been reused by now.
  if (node.leadership !== peer.leadership || peer.removedFromConfiguration) return;
  if (peer.mark.isIntact && hasVote(node.configurations.latest, id)) {
    updateKnown(node, { voters: votersWith(node, [id]) }, out);
  }
}

/** Drops the servers whose removal or demotion this leader has committed. */
export function unlistFormerVoters(node: NodeState, out: Effects): void {
  updateKnown(node, { voters: votersWith(node, []) }, out);
}

/** Returns true once the other voters have committed the no-op for a readmission. */
export function isCommitted(readmission: Readmission | null, commitIndex: number): boolean {
  const noopIndex = readmission?.noopIndex ?? null;
  return noopIndex !== null && noopIndex <= commitIndex;
}

/**
 * Returns the header of a request with a commit index, whose entries end at `lastIndex`. Once the
 * other voters have committed an emptied voter's no-op, the list of a request that catches it up
 * leaves it out, which readmits it. An earlier one would let it apply entries, and so look ready.
 *
 * An intact follower that has accepted the current lists does not get them again until a request
 * fails, which keeps them off the write path.
 */
export function appendHeader(
  node: NodeState,
  peer: Progress,
  commitIndex: number,
  lastIndex: number,
): RPCHeader {
  const { self } = node;
  const { readmission, isHidden } = peer.mark;
  const readmits = isCommitted(readmission, commitIndex) && lastIndex >= commitIndex;
  if (readmission === null ? isHidden : readmits) {
    return headerWithout(node, peer.server.id);
  }
  if (node.leaderHeader?.base !== self.header) {
    node.leaderHeader = { base: self.header, header: headerWithout(node, null) };
  }
  const { header } = node.leaderHeader;
  if (peer.mark.sentLists?.header !== header)
    peer.mark.sentLists = { header, round: peer.leadership.round };
  // A follower that restarts unnoticed would take a request without lists for a Go leader's.
  const { unchecked, unfound } = node.known;
  const mayOmit = peer.mark.isIntact && unchecked === undefined && unfound === undefined;
  return mayOmit && peer.mark.acceptedRound > peer.mark.sentLists.round ? self.header : header;
}

function headerWithout(
  { self, known, knownVersion: version }: NodeState,
  readmitted: ServerID | null,
): RPCHeader {
  const voters = [self.id, ...known.voters].filter((id) => id !== readmitted);
  return { ...self.header, knownServers: encodeLists({ ...known, voters, version }) };
}
