import type { NodeState } from '../../core/node-state.ts';
import type { Progress } from '../../core/state-parts.ts';
import type { NodeContext } from '../shared/context.ts';
import { policyOf } from './space-policy.ts';

/** True if the leader has compacted entries that this follower lacks. */
export function needsSnapshot({ terms, snapshotIndex }: NodeState, peer: Progress): boolean {
  const firstIndex = terms.firstIndex || snapshotIndex + 1;
  return Math.max(peer.reportedIndex, peer.matchIndex) + 1 < firstIndex;
}

/**
 * True if a running follower with little space keeps failing to take this leader's snapshot. The
 * commands since may have deleted data, so the next periodic snapshot must not wait for more.
 */
export function hasStrandedFollower({ node, clock, dependencies }: NodeContext): boolean {
  if (node.leadership === null || !policyOf(dependencies.config).snapshotsEarly) return false;
  const sinceMs = clock.monotonicMs() - node.config.electionTimeoutMs;
  const isStranded = (peer: Progress): boolean =>
    peer.space !== null && peer.failures > 0 && peer.lastContactMs >= sinceMs;
  return [...node.leadership.peers.values()].some(
    (peer) => isStranded(peer) && needsSnapshot(node, peer),
  );
}
