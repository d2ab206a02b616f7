import {
  type AppendEntriesRequest,
  AppendEntriesResponse,
  isHeartbeat,
} from '../../ports/messages.ts';
import { updateCampaignGuard } from '../election/campaign-guard.ts';
import { recordLeaderContact, recordRestoreFlag } from '../election/follower.ts';
import { followLeader } from '../election/term.ts';
import { adoptLeaderClusterID } from '../identity/cluster-id.ts';
import { dropMarkIfCaughtUp, receiveLists } from '../identity/emptied-voters.ts';
import { comparisonStart } from '../identity/log-comparison.ts';
import { clusterIDIn } from '../identity/rule.ts';
import { applyCommitted } from '../log/apply.ts';
import { trackEntries, truncateLog } from '../log/configuration-entries.ts';
import type { Effects } from '../shared/effect.ts';
import type { Handler } from '../shared/handler.ts';
import { lastEntryOf, lastIndexOf, type NodeState, termOf } from '../shared/node-state.ts';
import type { RequestID } from '../shared/state-parts.ts';
import {
  assertCanTruncate,
  isNewerThanSnapshot,
  reliableTermOf,
} from '../validate/committed-entries.ts';

/**
 * Handles AppendEntries (§5.3) in the order of figure 2: (1) reject a stale term, (2) check the
 * previous entry, (3) delete conflicting entries, (4) append new ones, (5) update the commit index.
 * Replies only once the entries are durable.
 */
export const onAppendEntries: Handler<'appendEntries'> = (
  node,
  { request, requestID },
  now,
  out,
) => {
  if (request.term < node.currentTerm) {
    return replyToAppendEntries(node, requestID, { success: false }, out);
  }
  followLeader(node, request, now, out);
  const reported = { term: request.term, commitIndex: request.leaderCommitIndex };
  let isEmptied = false;
  if (isHeartbeat(request)) recordRestoreFlag(node, request);
  else isEmptied = receiveLists(node, request, now.ms, out);
  // A snapshot may follow a rejection.
  if (isEmptied && node.campaignGuard === null) updateCampaignGuard(node, reported, out);
  const lastLog = lastIndexOf(node);
  const matches = previousMatches(node, request);
  const rewindIndex = matches ? comparisonStart(node, request) : lastLog;
  if (rewindIndex !== null) {
    // Without the flag, a comparison does not look like a lost disk. Go could back off for seconds.
    const noRetryBackoff = !matches || clusterIDIn(request.rpcHeader) === null;
    const rejection = { success: false, noRetryBackoff, lastLog: rewindIndex };
    return replyToAppendEntries(node, requestID, rejection, out);
  }
  const lastNew = request.prevLogEntry + (request.entries?.length ?? 0);
  // A heartbeat has no log position, and always has a commit index of 0.
  if (lastNew > 0) updateCampaignGuard(node, reported, out);
  // The ID is stored first, or a crash could leave entries whose origin no leader can verify.
  if (lastLog === 0 && lastNew > 0 && !isEmptied)
    adoptLeaderClusterID(node, request.rpcHeader, out);
  receiveEntries(node, request, out);

  out.push({ kind: 'awaitDurable', index: Math.min(lastNew, node.terms.lastIndex) });
  // Figure 2, step 5: commit only up to the last entry of this request, because later entries in
  // our log may still conflict with the leader's.
  const commitIndex = Math.min(request.leaderCommitIndex, lastNew);
  // An emptied voter must not look ready before it counts, or a rollout would empty the next one.
  if (!isEmptied) {
    dropMarkIfCaughtUp(node, request, lastNew, out);
    applyCommitted(node, commitIndex, out);
  }
  recordLeaderContact(node, now.ms);
  // The flag has no other meaning after a success; see `detectHiddenMark`.
  replyToAppendEntries(node, requestID, { success: true, noRetryBackoff: isEmptied, lastLog }, out);
};

/** The reply fields chosen by the handler. */
interface ReplyFields {
  readonly success: boolean;
  readonly noRetryBackoff?: boolean;
  readonly lastLog?: number;
}

/** Replies to AppendEntries. `lastLog` defaults to this server's current last index. */
export function replyToAppendEntries(
  node: NodeState,
  requestID: RequestID,
  { success, noRetryBackoff = false, lastLog = lastIndexOf(node) }: ReplyFields,
  out: Effects,
): void {
  const { header } = node.self;
  const fields = { rpcHeader: header, term: node.currentTerm, lastLog, success, noRetryBackoff };
  out.push({ kind: 'reply', requestID, reply: new AppendEntriesResponse(fields) });
}

/** Figure 2, step 2: our log must hold the entry just before the new ones. */
function previousMatches(node: NodeState, request: AppendEntriesRequest): boolean {
  const { prevLogEntry: index, prevLogTerm: remote } = request;
  if (index === 0) return true;
  // Entries that a snapshot covers are committed, so the leader has the same ones, unless the
  // snapshot is an interrupted restore.
  if (index < node.snapshotIndex) return !isNewerThanSnapshot(node, index, remote);
  const last = lastEntryOf(node);
  const ours = index === last.index ? last.term : termOf(node, index);
  if (ours === undefined) {
    node.logger.warn(
      { 'previous-index': index, 'last-index': last.index, error: 'log not found' },
      'failed to get previous log',
    );
    return false;
  }
  if (ours !== remote) {
    node.logger.warn({ ours, remote }, 'previous log term mis-match');
    return false;
  }
  return true;
}

/** Figure 2, steps 3 and 4: skip entries we have, delete conflicting ones, append the rest. */
function receiveEntries(node: NodeState, request: AppendEntriesRequest, out: Effects): void {
  const entries = request.entries ?? [];
  for (let at = 0; at < entries.length; at += 1) {
    const entry = entries[at];
    if (entry === undefined) continue;
    const ours = reliableTermOf(node, entry.index);
    const covered = ours === undefined && entry.index <= node.snapshotIndex;
    if (ours === entry.term || covered) continue; // Already stored.
    const fresh = entries.slice(at);
    if (ours === undefined && entry.index > node.terms.lastIndex) {
      out.append(fresh);
    } else {
      assertCanTruncate(node, entry.index);
      const { lastIndex } = node.terms;
      node.logger.warn({ from: entry.index, to: lastIndex }, 'clearing log suffix');
      truncateLog(node, entry.index);
      out.push({ kind: 'replaceTail', from: entry.index, upTo: lastIndex, entries: fresh });
    }
    trackEntries(node, fresh);
    return;
  }
}
