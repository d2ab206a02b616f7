import { assert } from '../../../internal/assert.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { AppendEntriesRequest, InstallSnapshotRequest } from '../../ports/messages.ts';
import { type NodeState, termOf } from '../node-state.ts';
import {
  interruptedRestoreError,
  mayBeInterruptedRestore,
} from '../snapshot/interrupted-restore.ts';
import { senderOf } from './sender-identity.ts';

/** Entries up to this index are committed, or belong to a user restore that may still commit. */
function keptIndexOf(node: NodeState): number {
  return Math.max(node.commitIndex, node.lastApplied);
}

/**
 * Rejects a leader whose log contradicts entries that this server has committed (§5.4.3): returns
 * the error, or null. No correct leader of this cluster sends such a request, so it changes neither
 * term, leader nor log. It must not stop the server: anybody who reaches the port can send it.
 */
export function validateHistory(
  node: NodeState,
  request: AppendEntriesRequest | InstallSnapshotRequest,
  nowMs: number,
): RaftError | null {
  const error =
    request.kind === 'AppendEntriesRequest'
      ? (restoreConflict(node, request) ?? committedConflict(node, request))
      : snapshotConflict(node, request);
  if (error === null) return null;
  const { id, address } = senderOf(node.self, request);
  node.limitedLogger.error(
    error.code,
    nowMs,
    { leader: id, 'leader-address': address, term: request.term, error },
    'rejecting a leader whose log contradicts what is committed here; nothing has changed: see ' +
      `${error.code} in docs/when-things-go-wrong.md when this is repeated`,
  );
  return error;
}

/**
 * Detects a leader that has an entry of a newer term at or before the index of this server's
 * snapshot. Terms never decrease in a log, so the snapshot does not belong to the leader's log.
 * Mostly it is a user restore that was interrupted before a quorum had it. The leader may also have
 * an entry of an older term at the index of such a restore.
 *
 * Until a snapshot replaces its own, this server also rejects the heartbeats of that leader. If a
 * majority does, the leader steps down, and a server with a restore can be elected and complete it.
 * Pre-votes keep a minority from disturbing the others.
 */
function restoreConflict(node: NodeState, request: AppendEntriesRequest): RaftError | null {
  if (node.contradiction?.term === request.term) return node.contradiction.error;
  const { prevLogEntry: previous, prevLogTerm } = request;
  const { snapshotIndex: index, snapshotTerm } = node;
  if (previous > index) return null;
  const inside = Math.min(request.entries?.length ?? 0, index - previous);
  const newest = request.entries?.[inside - 1]?.term ?? prevLogTerm;
  const isRestore = mayBeInterruptedRestore(node);
  const differsAtEnd = inside > 0 && previous + inside === index && newest !== snapshotTerm;
  if (newest <= snapshotTerm && !(isRestore && differsAtEnd)) return null;
  const error = isRestore
    ? interruptedRestoreError(node, request.term)
    : new RaftError(
        'ERR_COMMITTED_CONFLICT',
        `the leader of term ${request.term} has entries of term ${newest} within a snapshot of ` +
          `term ${snapshotTerm} up to entry ${index}, which is committed here`,
      );
  const isFollowed =
    request.term === node.currentTerm && senderOf(node.self, request).id === node.leaderID;
  if (isFollowed && node.config.preVote) {
    node.contradiction = { term: request.term, error };
  }
  return error;
}

function committedConflict(node: NodeState, request: AppendEntriesRequest): RaftError | null {
  const { prevLogEntry: previous, prevLogTerm } = request;
  const kept = keptIndexOf(node);
  if (previous >= kept) return null;
  // The logs differ before the new entries: the leader gets a normal rejection and goes back
  // (figure 2, step 2).
  if (previous >= node.snapshotIndex && termOf(node, previous) !== prevLogTerm) return null;
  for (const { index, term } of request.entries ?? []) {
    if (index > kept) return null;
    const ours = termOf(node, index);
    if (ours === undefined || ours === term) continue;
    return new RaftError(
      'ERR_COMMITTED_CONFLICT',
      `the leader of term ${request.term} has entry ${index} of term ${term}, which is committed ` +
        `here with term ${ours} (commit index ${node.commitIndex})`,
    );
  }
  return null;
}

function snapshotConflict(node: NodeState, request: InstallSnapshotRequest): RaftError | null {
  const { lastLogIndex: index, lastLogTerm: term } = request;
  // A snapshot of a newer term replaces an interrupted restore.
  if (index > node.commitIndex || index <= node.snapshotIndex) return null;
  const ours = termOf(node, index);
  if (ours === undefined || ours === term) return null;
  return new RaftError(
    'ERR_COMMITTED_CONFLICT',
    `the leader of term ${request.term} has a snapshot up to entry ${index} of term ${term}, ` +
      `which is committed here with term ${ours}`,
  );
}

/** Committed entries are never deleted; {@link validateHistory} rejects such requests earlier. */
export function assertMayCut(node: NodeState, from: number): void {
  const kept = keptIndexOf(node);
  assert(from > kept, () => `a cut at ${from} must not reach what is kept, up to ${kept}`);
}
