import { RaftError } from '../../../internal/raft-error.ts';
import type { ServerID } from '../../configuration.ts';
import type { Effects } from '../effect.ts';
import { type NodeState, termOf } from '../node-state.ts';
import { sendSnapshot } from '../replication/replication.ts';
import type { Progress } from '../state-parts.ts';

/** Only the text of an error reaches the leader, which reads the term that follows these words. */
function wordsBeforeTerm(id: ServerID): string {
  return `server "${id}" has an interrupted restore of term `;
}

/**
 * False if the snapshot of this server is known to be committed. A user restore has no entry at its
 * index, and is committed with the first entry after it.
 */
export function mayBeInterruptedRestore(node: NodeState): boolean {
  const { snapshotIndex: index } = node;
  if (node.commitIndex > index || node.confirmedSnapshot >= index) return false;
  return node.terms.termAt(index) === undefined;
}

/**
 * Saves that the snapshot is committed, if the log cannot show that after a restart. Otherwise a
 * majority that was started from old disks would at once replace the only good data.
 */
export function confirmSnapshot(node: NodeState, out: Effects): void {
  const { snapshotIndex: index } = node;
  if (node.confirmedSnapshot >= index || node.confirmedIndex < index) return;
  if (node.terms.termAt(index) !== undefined) return;
  node.confirmedSnapshot = index;
  out.push({ kind: 'persistConfirmedSnapshot', index });
}

/** The error with which a follower asks the leader for a snapshot: see {@link replaceRestore}. */
export function interruptedRestoreError(node: NodeState, leaderTerm: number): RaftError {
  return new RaftError(
    'ERR_SNAPSHOT_CONTRADICTED',
    `${wordsBeforeTerm(node.self.id)}${node.snapshotTerm} at index ` +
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
  // With the peer's id: a wrong address may lead to a server of another cluster.
  const [, rest] = error.message.split(wordsBeforeTerm(peer.server.id), 2);
  if (rest === undefined) return false;
  const restoreTerm = Number.parseInt(rest, 10);
  if (node.snapshotTerm > restoreTerm) {
    // Fault: a snapshot replaces an interrupted restore
    sendSnapshot(node, peer, out);
    return true;
  }
  const term = termOf(node, node.lastApplied) ?? 0;
  if (term > restoreTerm) out.push({ kind: 'takeSnapshot', index: node.lastApplied, term });
  return false;
}
