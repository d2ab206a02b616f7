import { commitClusterID } from '../identity/cluster-id.ts';
import { unlistFormerVoters } from '../identity/emptied-voters.ts';
import { forgetFinishedJoins } from '../identity/first-contact.ts';
import { storeGuard } from '../identity/moves.ts';
import { forgetUnlisted } from '../identity/unfound.ts';
import { forgetUnlistedSenders } from '../identity/unlisted-senders.ts';
import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';
import { commitConfiguration, saveFormerMembers } from './configuration-entries.ts';

/**
 * Advances the commit index and hands newly committed entries to the FSM in order (§5.3).
 * `lastApplied` tracks entries handed over, which the FSM may still be applying. Go: `processLogs`.
 */
export function applyCommitted(node: NodeState, commitIndex: number, out: Effects): void {
  node.confirmedIndex = Math.max(node.confirmedIndex, commitIndex);
  if (commitIndex <= node.commitIndex) return;
  const { leadership, configurations } = node;
  const newsIndex = Math.max(configurations.latestIndex, leadership?.commitment.startIndex ?? 0);
  const mayChangeMembers = leadership !== null && node.commitIndex < newsIndex;
  node.commitIndex = commitIndex;
  commitConfiguration(node);
  if (mayChangeMembers) {
    unlistFormerVoters(node, out);
    forgetFinishedJoins(node, out);
    forgetUnlisted(node, out);
  }
  storeGuard(node, out);
  forgetUnlistedSenders(node, out);
  commitClusterID(node, out);
  saveFormerMembers(node, out);
  if (commitIndex <= node.lastApplied) return;
  node.lastApplied = commitIndex;
  out.push({ kind: 'apply', upTo: commitIndex });
}
