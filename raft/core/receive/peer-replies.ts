import { RaftError } from '../../../internal/raft-error.ts';
import { cappedBackoffMs } from '../../../internal/time/backoff.ts';
import { formatDuration } from '../../../internal/time/duration.ts';
import { formatPeer } from '../../configuration.ts';
import type { AppendEntriesResponse, WithRPCHeader } from '../../ports/messages.ts';
import { maybeSendTimeoutNow } from '../election/leadership-transfer.ts';
import { resign } from '../election/resign.ts';
import { checkFirstContact } from '../identity/first-contact.ts';
import { recordClusterID } from '../identity/late-cluster-id.ts';
import { isFromThisCluster } from '../identity/sender-identity.ts';
import { confirmRound } from '../read/verify-leader.ts';
import { sendHeartbeat } from '../replication/heartbeat.ts';
import {
  checkIntact,
  checkMark,
  detectFollowerDataLoss,
  detectHiddenMark,
} from '../replication/lost-disk.ts';
import {
  backOff,
  endReplication,
  replicate,
  resetBackoff,
  returnToProbe,
  sendNow,
} from '../replication/replication.ts';
import type { Effects } from '../shared/effect.ts';
import type { InputOf, PeerHandler } from '../shared/handler.ts';
import type { RPCOutcome } from '../shared/input.ts';
import { lastIndexOf, type NodeState } from '../shared/node-state.ts';
import { requestNoop } from '../shared/request-noop.ts';
import type { Progress } from '../shared/state-parts.ts';
import {
  FAILURE_WAIT_MS,
  heartbeatIntervalMs,
  MAX_FAILURE_SCALE,
  randomTimeoutMs,
} from '../shared/timers.ts';
import { verifyOutcome } from '../validate/senders.ts';

/**
 * Returns the RPC outcome after verifying that the reply came from the expected peer. A newer term
 * counts as a failure while the entry that added its sender is uncommitted, because stepping
 * down could lose that entry. Ignoring a reply is always safe: the network could have dropped it.
 */
function verifyPeerReply<Reply extends WithRPCHeader & { readonly term: number }>(
  node: NodeState,
  sent: { readonly peer: Progress; readonly sentAtMs: number; readonly outcome: RPCOutcome<Reply> },
): RPCOutcome<Reply> {
  const { server, leadership } = sent.peer;
  const { ignoreTermUntilIndex } = sent.peer.join;
  const outcome = verifyOutcome(node, server.id, sent.outcome, sent.sentAtMs, server.address);
  const { reply } = outcome;
  if (reply === undefined || reply.term <= leadership.term) return outcome;
  if (node.commitIndex >= ignoreTermUntilIndex) return outcome;
  const text =
    `${server.id} has the newer term ${reply.term}: this leader will step down once the ` +
    `configuration at index ${ignoreTermUntilIndex} is committed`;
  return { error: new RaftError('ERR_SERVER_NOT_READY', text) };
}

/** Handles the reply to a heartbeat, and schedules the next one. */
export const onHeartbeatReply: PeerHandler<'heartbeatReply'> = (node, sent, out) => {
  const { peer } = sent;
  const { reply, error } = verifyPeerReply(node, sent);
  peer.heartbeatInFlight = false;
  if (peer.removedFromConfiguration) return;
  if (reply === undefined) {
    node.addresses.recordFailure(peer.server);
    heartbeatFailed(node, peer, error, out);
    return;
  }
  const refusal =
    peer.join.hold?.until === 'checked' ? checkFirstContact(node, peer, reply, out) : null;
  if (refusal !== null) return heartbeatFailed(node, peer, refusal, out);
  // A restore or a transfer may have kept the leader from appending the entry.
  const { hold } = peer.join;
  if (hold?.until === 'committed' && lastIndexOf(node) < hold.index) {
    requestNoop(peer.leadership, out);
  }
  recordContact(sent);
  if (peer.heartbeatFailures > 0) {
    peer.heartbeatFailures = 0;
    const data = { kind: 'ResumedHeartbeatObservation', peerID: peer.server.id } as const;
    if (peer.join.phase === null) out.push({ kind: 'observe', data });
    resetBackoff(node, peer, out);
  }
  if (stepDownIfNewerTerm(node, peer, reply.term, out)) return;
  peer.hasClusterID = isFromThisCluster(node, reply);
  checkMark(node, sent, reply, out);
  detectFollowerDataLoss(node, peer, sent.round, reply, out);
  detectInstalledSnapshot(node, peer, reply.lastLog, out);
  recordSpace(node, peer, reply, out);
  if (reply.success) confirmRound(node, peer, sent.round, out);
  if (peer.heartbeatPending) sendHeartbeat(node, peer, out);
  else {
    const intervalMs = heartbeatIntervalMs(node.config);
    out.setPeerTimer(peer, 'nextHeartbeat', randomTimeoutMs(node.random, intervalMs));
  }
};

/**
 * Resets the backoff when the follower has installed a snapshot whose request timed out. Otherwise
 * the backoff grows to ten seconds, by which time the follower may need another snapshot. Any
 * change in its last index counts, since the snapshot may have replaced a longer log.
 */
function detectInstalledSnapshot(node: NodeState, peer: Progress, lastIndex: number, out: Effects) {
  const isNew = lastIndex !== peer.reportedIndex && peer.matchIndex < peer.snapshotIndex;
  peer.reportedIndex = lastIndex;
  if (isNew && lastIndex >= peer.snapshotIndex) resetBackoff(node, peer, out);
}

/** Records the follower's disk space, and ends the backoff of one that has room again. */
function recordSpace(node: NodeState, peer: Progress, reply: AppendEntriesResponse, out: Effects) {
  const { room, isFull = false } = reply;
  const hadNone = peer.lacksSpace;
  peer.space = room === undefined ? null : { room, isFull };
  peer.snapshotRoom = reply.snapshotRoom ?? Number.POSITIVE_INFINITY;
  if (hadNone && !isFull && room !== 0) resetBackoff(node, peer, out);
}

function heartbeatFailed(node: NodeState, peer: Progress, error: Error, out: Effects): void {
  const capMs = node.config.heartbeatTimeoutMs / 2;
  const waitMs = cappedBackoffMs(FAILURE_WAIT_MS, peer.heartbeatFailures, MAX_FAILURE_SCALE, capMs);
  peer.heartbeatFailures += 1;
  node.logger.error(
    { peer: peer.server.address, 'backoff time': formatDuration(waitMs), error },
    'failed to heartbeat to',
  );
  out.setPeerTimer(peer, 'nextHeartbeat', waitMs);
  // No `PeerObservation` has announced a server that is still being added.
  if (peer.join.phase !== null) return;
  out.push({
    kind: 'observe',
    data: {
      kind: 'FailedHeartbeatObservation',
      peerID: peer.server.id,
      lastContactMs: peer.lastContactMs,
    },
  });
}

/** Handles the reply to an AppendEntries request. */
export const onAppendReply: PeerHandler<'appendReply'> = (node, sent, out) => {
  const { peer } = sent;
  const { reply, error } = verifyPeerReply(node, sent);
  const current = peer.epoch === sent.epoch;
  if (current) peer.inFlight -= 1;
  if (reply === undefined) {
    if (!current) return;
    node.logger.error({ peer: formatPeer(peer.server), error }, 'failed to appendEntries to');
    returnToProbe(peer, out);
    backOff(peer, out);
    return;
  }
  recordContact(sent);
  if (stepDownIfNewerTerm(node, peer, reply.term, out)) return;
  peer.hasClusterID = isFromThisCluster(node, reply);
  checkMark(node, sent, reply, out);
  detectHiddenMark(peer, reply);
  if (detectFollowerDataLoss(node, peer, sent.round, reply, out)) return;
  if (!current) return; // The request was sent before a failure.
  if (reply.success) checkIntact(node, sent, reply, out);
  if (reply.success) recordClusterID(node, peer, sent.prevIndex + sent.count, reply.rpcHeader, out);
  if (reply.success) onAppendAccepted(node, sent, out);
  else onAppendRejected(node, peer, sent.prevIndex, reply, out);
  if (peer.removedFromConfiguration && knowsOfRemoval(peer, sent.commitIndex))
    endReplication(peer, out);
  else replicate(node, peer, out);
};

/** Handles success: the follower's log matches the leader's up to the last entry sent. */
function onAppendAccepted(node: NodeState, sent: InputOf<'appendReply'>, out: Effects): void {
  const { peer } = sent;
  peer.failures = 0;
  peer.searchStep = 1;
  peer.mark.acceptedRound = sent.round;
  confirmByReplication(node, peer, sent.round, out);
  if (peer.state === 'probe') peer.state = 'pipeline';
  // Unlike in Go, an empty request counts too. The follower may already have every entry, for
  // example from a snapshot whose reply was lost.
  const missedSnapshotReply = peer.matchIndex < peer.snapshotIndex;
  advanceMatchIndex(peer, sent.prevIndex + sent.count, out);
  if (missedSnapshotReply && peer.matchIndex >= peer.snapshotIndex) {
    repeatFormerMembers(node, peer, out);
  }
  maybeSendTimeoutNow(node, peer, sent.round, out);
}

/**
 * Counts accepted entries or a snapshot as a confirmation of leadership, except during a restore. A
 * restore's quorum check must prove that a majority has seen the `restoring` flag, which only
 * heartbeats carry.
 */
function confirmByReplication(node: NodeState, peer: Progress, round: number, out: Effects): void {
  if (!peer.leadership.announcesRestore) confirmRound(node, peer, round, out);
}

/** Records that the follower has durably stored all entries up to `index`. */
function advanceMatchIndex(peer: Progress, index: number, out: Effects): void {
  const { leadership } = peer;
  const { removal } = leadership;
  if (removal !== null && peer.matchIndex < removal.neededIndex && index >= removal.neededIndex) {
    out.push({ kind: 'post', input: { kind: 'decideRemoval', removal } });
  }
  if (index > peer.matchIndex) {
    peer.matchIndex = index;
    peer.matchRound = leadership.round;
    peer.readFailures = 0;
  }
  peer.nextIndex = Math.max(peer.nextIndex, index + 1);
  peer.sendIndex = Math.max(peer.sendIndex, peer.nextIndex);
  const isMember = peer.join.phase === null && !peer.removedFromConfiguration;
  if (isMember && !peer.mark.isDiscounted && leadership.commitment.match(peer.server.id, index)) {
    out.push({ kind: 'post', input: { kind: 'commitAdvanced', leadership } });
  }
}

/** Handles a rejection: lowers the next index and retries, with backoff unless `noRetryBackoff`. */
function onAppendRejected(
  node: NodeState,
  peer: Progress,
  prevIndex: number,
  reply: AppendEntriesResponse,
  out: Effects,
): void {
  const isConflict = reply.noRetryBackoff && reply.lastLog >= prevIndex;
  // A Go follower, which has no cluster ID, rejects entries that it has compacted.
  if (isConflict && peer.hasClusterID) skipBack(node, peer, prevIndex);
  else peer.nextIndex = Math.max(Math.min(prevIndex, reply.lastLog + 1), 1);
  returnToProbe(peer, out);
  peer.mustSend = true;
  node.logger.warn(
    { peer: formatPeer(peer.server), next: peer.nextIndex },
    'appendEntries rejected, sending older logs',
  );
  if (!reply.noRetryBackoff) return backOff(peer, out);
  // After a failed snapshot, the follower rejects this request and the snapshot is resent.
  // Resetting the failure count here would keep the backoff between snapshots from growing.
  if (peer.matchIndex >= peer.snapshotIndex) peer.failures = 0;
}

/**
 * Lowers the next index after a conflict at `prevIndex`. The step doubles each time, so a matching
 * entry is found in a logarithmic number of requests. A step never passes the oldest entry that the
 * leader can continue from: only a conflict at that entry may lead to a snapshot.
 *
 * The paper has the follower report the conflicting term, but the wire protocol has no field for
 * it, and the join and lost-disk checks need the real `lastLog`. A step overshoots by less than the
 * length of the conflict. Resending those entries is pipelined, whereas a binary search would add
 * round trips. Entries before a gap may be uncommitted (hashicorp/raft#697), so they are not sent.
 */
function skipBack(node: NodeState, peer: Progress, prevIndex: number): void {
  const maxStep = Math.max(prevIndex - node.terms.firstContiguousIndex, 1);
  const step = Math.min(peer.searchStep, maxStep);
  peer.nextIndex = Math.max(prevIndex + 1 - step, 1);
  peer.searchStep = 2 * step;
}

/** True when a removed server knows that its removal is committed. */
function knowsOfRemoval(peer: Progress, sentCommitIndex: number): boolean {
  return peer.nextIndex > peer.lastIndexToSend && sentCommitIndex >= peer.lastIndexToSend;
}

/** Handles the reply to a snapshot. */
export const onSnapshotReply: PeerHandler<'snapshotReply'> = (node, sent, out) => {
  const { peer } = sent;
  const { reply, error } = verifyPeerReply(node, sent);
  if (peer.epoch !== sent.epoch) return;
  peer.state = 'probe';
  if (reply === undefined) {
    node.logger.error({ peer: formatPeer(peer.server), error }, 'failed to send snapshot to');
    // The follower may have installed the snapshot anyway, or may still be restoring it. Probe its
    // log before sending the snapshot again.
    peer.nextIndex = Math.max(peer.nextIndex, sent.index + 1);
    peer.sendIndex = peer.nextIndex;
    backOff(peer, out);
    return;
  }
  recordContact(sent);
  if (stepDownIfNewerTerm(node, peer, reply.term, out)) return;
  checkMark(node, sent, reply, out);
  if (!reply.success) return backOff(peer, out);
  const isNew = sent.index > peer.matchIndex;
  confirmByReplication(node, peer, sent.round, out);
  advanceMatchIndex(peer, sent.index, out);
  // The follower already had this snapshot, so back off instead of resending it in a tight loop.
  if (!isNew) return backOff(peer, out);
  peer.failures = 0;
  sendNow(node, peer, out);
  repeatFormerMembers(node, peer, out);
};

/** Repeats the former members, because a snapshot may have replaced the entries that list them. */
function repeatFormerMembers(node: NodeState, { leadership }: Progress, out: Effects): void {
  if (node.formerMembers.list.length > 0) requestNoop(leadership, out);
}

/**
 * Records that the peer is alive as of its reply, as Go does, however long the request was queued.
 * Replies that waited out a process pause arrive together, so they renew the lease only once
 * (invariant 13: allow for process pauses).
 *
 * Dating contact from the request would charge two round trips to the lease, and make the defaults
 * unstable at a round-trip time of 300 ms, which Go tolerates. A limit on the request's age is
 * wrong too: on a full link, every request is queued for longer than the lease.
 */
function recordContact(sent: InputOf<'heartbeatReply' | 'appendReply' | 'snapshotReply'>): void {
  sent.peer.lastContactMs = Math.max(sent.peer.lastContactMs, sent.receivedAtMs);
}

/** Returns true if the peer has a newer term, and asks the main loop to step down. */
function stepDownIfNewerTerm(node: NodeState, peer: Progress, term: number, out: Effects): boolean {
  const { leadership } = peer;
  if (term <= leadership.term) return false;
  node.logger.error({ peer: formatPeer(peer.server) }, 'peer has newer term, stopping replication');
  resign({ kind: 'newerTerm', leadership, term }, out);
  return true;
}
