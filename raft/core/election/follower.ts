import { formatDuration } from '../../../internal/time/duration.ts';
import { hasVote } from '../../configuration.ts';
import type { AppendEntriesRequest } from '../../ports/messages.ts';
import { formerAddress } from '../identity/moves.ts';
import { waitsToBeMoved } from '../identity/roster.ts';
import type { Effects } from '../shared/effect.ts';
import type { Now } from '../shared/input.ts';
import { hasOtherVoter, type NodeState } from '../shared/node-state.ts';
import { randomTimeoutMs } from '../shared/timers.ts';
import { isReplaying } from './campaign-guard.ts';
import { campaign } from './election.ts';
import { setLeader } from './role.ts';

/** Milliseconds since the last contact with a leader. */
export function timeSinceContactMs(node: NodeState, now: Now): number {
  return node.lastContactMs === undefined ? Number.POSITIVE_INFINITY : now.ms - node.lastContactMs;
}

/**
 * Records leader contact, and the time at which contact resumed after a long gap. A gap before the
 * first contact in a term does not count, because a leader sends TimeoutNow only to a server that
 * has replied to it.
 */
export function recordLeaderContact(node: NodeState, nowMs: number): void {
  const { contact, currentTerm: term, lastContactMs = nowMs, config } = node;
  if (contact.term !== term) node.contact = { term };
  else if (nowMs - lastContactMs >= config.heartbeatTimeoutMs) contact.silenceEndedMs = nowMs;
  node.lastContactMs = nowMs;
}

/**
 * Records whether a current-term heartbeat from the known leader announces a restore. The flag is
 * ignored if pre-vote is disabled. Otherwise, a follower that missed it would keep raising its
 * term, while the others refused to vote.
 */
export function recordRestoreFlag(node: NodeState, heartbeat: AppendEntriesRequest): void {
  node.isLeaderRestoring = node.config.preVote && heartbeat.restoring === true;
}

const NOT_A_VOTER_MESSAGE =
  'heartbeat timeout reached, not part of a stable configuration or a non-voter, ' +
  'not triggering a leader election';

/**
 * Returns the reason this follower must not campaign, or null. A voter removed by the latest
 * configuration may campaign, without counting its own vote, until the removal is known to be
 * committed: its log may be the only one that can win (thesis §4.2.2; in Go such a cluster is
 * stuck).
 */
export function reasonNotToCampaign(node: NodeState, now: Now): string | null {
  const { latest, latestIndex, committed, committedIndex } = node.configurations;
  if (latestIndex === 0) return 'no known peers, aborting election';
  if (isReplaying(node)) {
    return 'still catching up after joining with an empty log, aborting election';
  }
  if (node.isDiskStalled && hasOtherVoter(node)) {
    return 'disk operations are stalled, aborting election';
  }
  if (waitsToBeMoved(node, now.ms)) {
    return (
      `this server advertises ${node.self.address}, but is listed at ${formerAddress(node)}: ` +
      'aborting election until join() has found the other members. If the program no ' +
      'longer calls serveCluster(), call serveAdmin() in its place'
    );
  }
  if (hasVote(latest, node.self.id)) return null;
  // A restart may lose the commit index, but the guard still covers a removal that was replayed.
  if (latestIndex === committedIndex || latestIndex <= (node.campaignGuard?.commitIndex ?? 0)) {
    return 'not part of stable configuration, aborting election';
  }
  return hasVote(committed, node.self.id) ? null : NOT_A_VOTER_MESSAGE;
}

/** Long enough for a follower to forget its leader, and for another candidate to ask again. */
const YIELD_ELECTION_TIMEOUTS = 5;

/**
 * Returns true while a follower whose FSM is far behind lets others campaign first. As the leader,
 * it could not complete a write until its FSM had caught up. It does not wait indefinitely, because
 * its log may be the only one that can win.
 */
export function yieldsToOtherCandidates(node: NodeState, now: Now): boolean {
  const limitMs = YIELD_ELECTION_TIMEOUTS * node.config.electionTimeoutMs;
  return node.isFsmBehind && timeSinceContactMs(node, now) < limitMs;
}

/**
 * Starts an election when the leader has been silent for a heartbeat timeout (§5.2). Leader contact
 * does not reset the timer. Instead, a timer that fires too soon after the last contact is set
 * again for the remaining time. An election therefore starts after one to two heartbeat timeouts;
 * in Go it can take three.
 */
export function onHeartbeatTimeout(node: NodeState, now: Now, out: Effects): void {
  const { heartbeatTimeoutMs, electionTimeoutMaxMs } = node.config;
  const waitMs = randomTimeoutMs(node.random, heartbeatTimeoutMs, electionTimeoutMaxMs);
  const silentMs = timeSinceContactMs(node, now);
  if (silentMs < heartbeatTimeoutMs) {
    out.setTimer('heartbeat', waitMs - Math.max(silentMs, 0));
    return;
  }
  out.setTimer('heartbeat', waitMs);

  const { leaderAddress, leaderID } = node;
  if (node.isLeaderRestoring && silentMs < node.config.restoreGraceMs) {
    const remaining = formatDuration(Math.round(node.config.restoreGraceMs - silentMs));
    const fields = { 'leader-id': leaderID, remaining };
    node.logger.warn(fields, 'leader is silent while restoring a snapshot, postponing election');
    return;
  }
  out.push({ kind: 'observe', data: { kind: 'HeartbeatTimeoutObservation' } });
  setLeader(node, '', '', out);
  const reason = reasonNotToCampaign(node, now);
  if (reason === null || reason === NOT_A_VOTER_MESSAGE) {
    out.recordMetric('raft.transition.heartbeat_timeout', 1);
  }
  if (reason !== null) {
    if (reason !== node.noElectionWarning) node.logger.warn({}, reason);
    node.noElectionWarning = reason;
    return;
  }
  if (yieldsToOtherCandidates(node, now)) {
    node.logger.warn({}, 'state machine is far behind, postponing election');
    return;
  }
  node.logger.warn(
    { 'last-leader-addr': leaderAddress, 'last-leader-id': leaderID },
    'heartbeat timeout reached, starting election',
  );
  campaign(node, now, out);
}
