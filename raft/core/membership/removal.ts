import { RaftError } from '../../../internal/raft-error.ts';
import {
  type ConfigurationChange,
  ConfigurationChangeCommand,
  hasVote,
  type ServerID,
  votersOf,
} from '../../configuration.ts';
import type { Effects } from '../effect.ts';
import type { Now } from '../input.ts';
import type { NodeState } from '../node-state.ts';
import { majorityOf } from '../quorum.ts';
import { sendHeartbeat } from '../replication/heartbeat.ts';
import type { Leadership, Removal, RequestID } from '../state-parts.ts';

const { DemoteVoter, RemoveServer } = ConfigurationChangeCommand;

/**
 * Returns true for a change that removes or demotes a voter. It takes effect when appended, so
 * without a live majority of the remaining voters it could be neither committed nor undone.
 */
export function needsQuorumCheck(node: NodeState, change: ConfigurationChange): boolean {
  const { command, serverID, skipsChecks = false } = change;
  if (skipsChecks || (command !== RemoveServer && command !== DemoteVoter)) return false;
  return hasVote(node.configurations.latest, serverID);
}

/** Sends a heartbeat to the remaining voters. As with reads, only replies to new requests count. */
export function startQuorumCheck(
  node: NodeState,
  leadership: Leadership,
  { change, requestID }: { change: ConfigurationChange; requestID: RequestID },
  now: Now,
  out: Effects,
): Removal {
  const deadlineMs = now.ms + node.config.electionTimeoutMs;
  const removal = { change, requestID, round: leadership.round, deadlineMs };
  leadership.removal = removal;
  for (const id of remainingVoters(node, removal)) {
    const peer = leadership.peers.get(id);
    if (peer !== undefined) sendHeartbeat(node, peer, out);
  }
  return removal;
}

/**
 * Returns null once a majority of the remaining voters could commit the change, and an error until
 * then. A voter counts if it has replied and has accepted an entry of this term. A reply alone is
 * not enough: a voter that diverged in an interrupted restore accepts heartbeats, but no entries.
 *
 * Such a voter looks like one that is far behind, so the removal also fails if it needs a voter
 * that is still catching up. Accepting it would block all writes until that voter had caught up.
 */
export function removalQuorumError(
  node: NodeState,
  leadership: Leadership,
  removal: Removal,
): RaftError | null {
  const remaining = remainingVoters(node, removal);
  const silent: ServerID[] = [];
  const behind: ServerID[] = [];
  for (const id of remaining) {
    if (id === node.self.id) continue;
    const peer = leadership.peers.get(id);
    if (peer === undefined || peer.confirmedRound <= removal.round) silent.push(id);
    else if (peer.matchIndex < leadership.commitment.startIndex) behind.push(id);
  }
  const needed = majorityOf(remaining.length);
  const got = remaining.length - silent.length - behind.length;
  if (got >= needed) return null;
  const sentences = [
    `cannot remove or demote ${removal.change.serverID}: expected ${needed} of the ` +
      `${remaining.length} remaining voters to respond and accept entries, got ${got}`,
  ];
  if (silent.length > 0) sentences.push(`Start or remove ${silent.join(', ')} first`);
  if (behind.length > 0) {
    sentences.push(
      `No entry of this leader's term has been accepted by ${behind.join(', ')}. Retry ` +
        'after catch-up, or see docs/operations/troubleshooting.md#a-server-has-diverged',
    );
  }
  return new RaftError('ERR_NO_QUORUM', sentences.join('. '));
}

function remainingVoters(node: NodeState, { change }: Removal): ServerID[] {
  const voters = votersOf(node.configurations.latest).map(({ id }) => id);
  return voters.filter((id) => id !== change.serverID);
}
