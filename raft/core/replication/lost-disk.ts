import type { AppendEntriesResponse } from '../../ports/messages.ts';
import type { Effects } from '../effect.ts';
import type { NodeState } from '../node-state.ts';
import type { Progress } from '../state-parts.ts';
import { returnToProbe, sendNow } from './replication.ts';

/**
 * Returns true if a follower has lost acknowledged entries because its disk was wiped or rolled
 * back. Resets its match index and resends the entries; otherwise an entry could commit without
 * being stored on a quorum. Only a reply to a request sent after the acknowledgment proves the
 * loss, since earlier replies may be stale.
 */
export function detectFollowerDataLoss(
  node: NodeState,
  peer: Progress,
  round: number,
  { lastLog }: AppendEntriesResponse,
  out: Effects,
): boolean {
  const { matchIndex, server } = peer;
  if (lastLog >= matchIndex || round <= peer.matchRound) return false;
  node.logger.error(
    { peer: server.id, address: server.address, acknowledged: matchIndex, 'last-index': lastLog },
    'a follower has lost acknowledged entries (disk wiped or rolled back): ' +
      'stop that server, remove its ID from the cluster, and reset it. A Raft node must return ' +
      'under a new ID; see docs/operations/disaster-recovery.md#reset-a-server',
  );
  peer.leadership.commitment.resetMatchIndex(server.id);
  peer.matchIndex = 0;
  peer.nextIndex = lastLog + 1;
  if (peer.state === 'snapshot') return true;
  returnToProbe(peer, out);
  sendNow(node, peer, out);
  return true;
}
