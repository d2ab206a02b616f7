import { assert } from '../../../internal/assert.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { AppendEntriesRequest, InstallSnapshotRequest } from '../../ports/messages.ts';
import { senderOf } from '../identity/sender-identity.ts';
import { type NodeState, termOf } from '../shared/node-state.ts';

/** Entries up to this index are committed, or belong to a user restore that may still commit. */
function lastProtectedIndex(node: NodeState): number {
  return Math.max(node.commitIndex, node.lastApplied);
}

/**
 * Returns an error if the leader's log conflicts with locally committed entries (§5.4.3), or null.
 * No correct leader sends such a request, so the term, leader and log stay unchanged. The error
 * must not be fatal, because anyone who can reach the port can trigger it.
 */
export function historyConflictError(
  node: NodeState,
  request: AppendEntriesRequest | InstallSnapshotRequest,
  nowMs: number,
): RaftError | null {
  const error =
    request.kind === 'AppendEntriesRequest'
      ? committedConflict(node, request)
      : snapshotConflict(node, request);
  if (error === null) return null;
  const { id, address } = senderOf(node.self, request);
  node.rejectedPeers.record({ id, address }, 'committed-conflict', nowMs);
  node.limitedLogger.error(
    error.code,
    nowMs,
    { leader: id, 'leader-address': address, term: request.term, error },
    'rejecting a leader whose log conflicts with committed entries; local state is unchanged. ' +
      'If a restore was interrupted, restore again; if this persists, see ' +
      'docs/operations/troubleshooting.md#a-server-has-diverged',
  );
  return error;
}

/**
 * True if an entry cannot be part of this server's snapshot, because terms never decrease in a log.
 * This happens when the snapshot comes from a user restore that no quorum stored.
 */
export function isNewerThanSnapshot(node: NodeState, index: number, term: number): boolean {
  return index <= node.snapshotIndex && term > node.snapshotTerm;
}

/**
 * True if `index` precedes a gap in the log. Go leaves such entries behind when it installs a
 * snapshot, even if they were never committed (upstream #697), so they count as compacted.
 */
export function isBeforeGap(node: NodeState, index: number): boolean {
  return index < node.snapshotIndex && index < node.terms.firstContiguousIndex;
}

/** Like `termOf`, but treats the entries before a gap as compacted. */
export function reliableTermOf(node: NodeState, index: number): number | undefined {
  return isBeforeGap(node, index) ? undefined : termOf(node, index);
}

function committedConflict(node: NodeState, request: AppendEntriesRequest): RaftError | null {
  const { prevLogEntry: previous, prevLogTerm } = request;
  const protectedIndex = lastProtectedIndex(node);
  if (previous >= protectedIndex) return null;
  // The logs diverge before the new entries: the leader gets a normal rejection and retries from an
  // earlier index (figure 2, step 2).
  if (isNewerThanSnapshot(node, previous, prevLogTerm)) return null;
  if (previous >= node.snapshotIndex && termOf(node, previous) !== prevLogTerm) return null;
  for (const { index, term } of request.entries ?? []) {
    if (index > protectedIndex) return null;
    const ours = reliableTermOf(node, index);
    if (ours === undefined ? !isNewerThanSnapshot(node, index, term) : ours === term) continue;
    return new RaftError(
      'ERR_COMMITTED_CONFLICT',
      `the leader of term ${request.term} sent entry ${index} with term ${term}, but it is ` +
        `committed locally with term ${ours ?? `${node.snapshotTerm} or less`} (commit index ` +
        `${node.commitIndex}, snapshot up to ${node.snapshotIndex})`,
    );
  }
  return null;
}

function snapshotConflict(node: NodeState, request: InstallSnapshotRequest): RaftError | null {
  const { lastLogIndex: index, lastLogTerm: term } = request;
  if (index > node.snapshotIndex && term < node.snapshotTerm) {
    // Possible after two interrupted restores. The store would still treat the local snapshot as
    // the newest, because its term is higher.
    return new RaftError(
      'ERR_COMMITTED_CONFLICT',
      `the leader of term ${request.term} sent a snapshot at index ${index}, term ${term}, ` +
        `but the local snapshot at ${node.snapshotIndex} has the higher term ${node.snapshotTerm}`,
    );
  }
  // `onInstallSnapshot` handles indexes covered by the local snapshot, which may come from an
  // interrupted restore.
  if (index > node.commitIndex || index <= node.snapshotIndex) return null;
  const ours = termOf(node, index);
  if (ours === undefined || ours === term) return null;
  return new RaftError(
    'ERR_COMMITTED_CONFLICT',
    `the leader of term ${request.term} sent a snapshot at index ${index}, term ${term}, ` +
      `but that entry is committed locally with term ${ours}`,
  );
}

/**
 * Asserts that truncating at `from` deletes no committed entry. {@link historyConflictError} has
 * already rejected any request that would.
 */
export function assertCanTruncate(node: NodeState, from: number): void {
  const protectedIndex = lastProtectedIndex(node);
  assert(
    from > protectedIndex,
    () => `cannot truncate at ${from}: entries up to ${protectedIndex} must be kept`,
  );
}
