import { ErrLeadershipLost, ErrNotLeader } from '../../errors.ts';
import { LogType } from '../../ports/log.ts';
import { firstNoopData } from '../identity/cluster-id.ts';
import { movesOf } from '../identity/moves.ts';
import { finishCatchUp } from '../membership/new-server.ts';
import { updatePeers } from '../membership/peers.ts';
import { dispatch } from '../replication/proposal.ts';
import { Commitment } from '../shared/commitment.ts';
import type { Effects } from '../shared/effect.ts';
import type { Now } from '../shared/input.ts';
import { describeNode, lastIndexOf, type NodeState } from '../shared/node-state.ts';
import { Leadership } from '../shared/state-parts.ts';
import { repeatedConfiguration } from '../snapshot/repeat-configuration.ts';
import { abandonRestore } from '../snapshot/restore.ts';
import { finishTransfer } from './leadership-transfer.ts';

/**
 * Initializes a new leader (§5.2, §8): starts replication, appends a no-op in the new term and
 * starts the lease timer. Go: `setupLeaderState`, the first half of `runLeader`.
 */
export function startLeadership(node: NodeState, now: Now, out: Effects): void {
  out.recordMetric('raft.state.leader', 1);
  node.logger.info({ leader: describeNode(node.self.address, node.role) }, 'entering leader state');
  const { latest } = node.configurations;
  const commitment = new Commitment(latest, lastIndexOf(node) + 1, movesOf(node));
  const leadership = new Leadership(node.currentTerm, commitment);
  node.leadership = leadership;
  out.push({ kind: 'leadership', isLeader: true });
  updatePeers(node, leadership, now, out);
  const data = firstNoopData(node) ?? node.formerMembers.encode();
  const noop = { type: LogType.LogNoop, data, extensions: null };
  dispatch(node, leadership, [noop, ...repeatedConfiguration(node)], now, out);
  out.setTimer('lease', node.config.leaderLeaseTimeoutMs);
}

/**
 * Tears down leader state and fails pending requests, although in-flight entries may still commit.
 * The caller changes the role. Go: the second half of `runLeader`.
 */
export function endLeadership(node: NodeState, now: Now, out: Effects): void {
  const { leadership } = node;
  if (leadership === null) return;
  node.leadership = null;
  node.lastContactMs = now.ms;
  out.cancelTimer('lease');
  for (const catchUp of leadership.catchUps.values()) {
    // ErrNotLeader promises that nothing has changed.
    const wasAdded = catchUp.peer.join.ignoreTermUntilIndex > 0;
    finishCatchUp(catchUp, wasAdded ? ErrLeadershipLost : ErrNotLeader, out);
  }
  if (leadership.removal !== null) out.fail(leadership.removal.requestID, ErrNotLeader);
  for (const peer of [...leadership.peers.values(), ...leadership.removedPeers]) {
    peer.hasEnded = true;
    out.push({ kind: 'closePipeline', peer });
  }
  const error = ErrLeadershipLost;
  out.push({ kind: 'failInFlight', after: node.lastApplied, error });
  for (const requestID of leadership.reads.abandon()) out.fail(requestID, error);
  finishTransfer(node, leadership, null, out);
  abandonRestore(leadership, ErrLeadershipLost, out);
  out.push({ kind: 'leadership', isLeader: false });
}
