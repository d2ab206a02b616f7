import { settleClusterID } from './admit/cluster-id.ts';
import type { Effects } from './effect.ts';
import { saveFormerMembers, settleConfiguration } from './membership/configuration-entries.ts';
import type { NodeState } from './node-state.ts';

/**
 * All servers (§5.3): entries up to `commitIndex` are committed. Sends them to the FSM, in order.
 * `lastApplied` counts entries sent to the FSM; it may not have finished them yet. Go:
 * `processLogs`.
 */
export function applyCommitted(node: NodeState, commitIndex: number, out: Effects): void {
  node.confirmedIndex = Math.max(node.confirmedIndex, commitIndex);
  if (commitIndex <= node.commitIndex) return;
  node.commitIndex = commitIndex;
  settleConfiguration(node);
  settleClusterID(node, out);
  saveFormerMembers(node, out);
  if (commitIndex <= node.lastApplied) return;
  node.lastApplied = commitIndex;
  out.push({ kind: 'apply', upTo: commitIndex });
}
