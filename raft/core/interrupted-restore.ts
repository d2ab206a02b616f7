import { RaftError } from '../errors.ts';
import type { Effects } from './effect.ts';
import { type NodeState, termOf } from './node.ts';
import { sendSnapshot } from './replication.ts';
import type { Progress } from './state.ts';

/** Only the text of an error reaches the leader, so it reads the term of the restore from there. */
const TERM_OF_RESTORE = /an interrupted restore of term (\d+) /;

/**
 * False if the snapshot of this server is known to be committed. A user restore has no entry at its
 * index, and is committed with the first entry after it.
 */
export function mayBeInterruptedRestore(node: NodeState): boolean {
  const { snapshotIndex: index } = node;
  if (node.commitIndex > index || node.confirmedIndex >= index) return false;
  return node.terms.termAt(index) === undefined;
}

/** The error with which a follower asks the leader for a snapshot: see {@link replaceRestore}. */
export function interruptedRestoreError(node: NodeState, leaderTerm: number): RaftError {
  return new RaftError(
    'ERR_SNAPSHOT_CONTRADICTED',
    `server "${node.self.id}" has an interrupted restore of term ${node.snapshotTerm} at index ` +
      `${node.snapshotIndex}, which the leader of term ${leaderTerm} lacks: it needs a snapshot`,
  );
}

/**
 * Replaces the state of a follower whose error names a restore that no quorum stored. That follower
 * has deleted its log, so it needs a snapshot. The snapshot must be of a newer term than the
 * restore: an older one may lack entries that the follower has acknowledged. If the leader has no
 * such snapshot, it takes one for the next attempt. Returns true if it sends one now.
 */
export function replaceRestore(
  node: NodeState,
  peer: Progress,
  error: Error,
  out: Effects,
): boolean {
  const found = TERM_OF_RESTORE.exec(error.message);
  if (found === null) return false;
  const restoreTerm = Number(found[1]);
  if (node.snapshotTerm > restoreTerm) {
    // Fault: a snapshot replaces an interrupted restore
    sendSnapshot(node, peer, out);
    return true;
  }
  if ((termOf(node, node.lastApplied) ?? 0) > restoreTerm) out.push({ kind: 'takeSnapshot' });
  return false;
}
