import { RaftError } from '../../../internal/raft-error.ts';
import { type TimeoutNowRequest, TimeoutNowResponse } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import { isSameServer, senderOf } from '../admit/sender-identity.ts';
import { reasonNotToCampaign } from '../follower.ts';
import type { Now } from '../input.ts';
import type { NodeState } from '../node-state.ts';
import type { Rule } from '../rule.ts';
import { campaign } from './election.ts';

/**
 * Why a TimeoutNow is rejected; null when it is accepted. A server that was suspended or
 * partitioned may read it long after the transfer has failed, and would depose a leader. It also
 * does not name its target, and the address may have belonged to another server. So the sender
 * must be the leader that this server follows, and has heard without a long silence.
 */
function reasonNotToTakeOver(node: NodeState, request: TimeoutNowRequest, now: Now): string | null {
  if (node.role === RaftState.Leader) return 'this server leads';
  const reason = reasonNotToCampaign(node);
  if (reason !== null) return reason;
  const sender = senderOf(node.self, request);
  const leader = { id: node.leaderID, address: node.leaderAddress };
  if (leader.address === '') return 'no leader is known, so the sender is not the leader';
  // Old Go servers do not say who they are.
  const isNamed = sender.id !== '' || sender.address !== '';
  if (isNamed && !isSameServer(sender, leader)) {
    return `the leader is ${leader.id} at ${leader.address}, not ${sender.id} at ${sender.address}`;
  }
  const { lastContactMs = now.ms, config } = node;
  const { silenceEndedMs } = node.contact;
  const isCutOff = now.ms - lastContactMs >= config.heartbeatTimeoutMs;
  const wasCutOff =
    silenceEndedMs !== undefined && now.ms - silenceEndedMs <= config.electionTimeoutMs;
  return isCutOff || wasCutOff
    ? 'the leader was not heard for a while, the request may be old'
    : null;
}

/** TimeoutNow receiver: starts an election without pre-votes. */
export const onTimeoutNow: Rule<'timeoutNow'> = (node, { request, requestID }, now, out) => {
  const reason = reasonNotToTakeOver(node, request, now);
  if (reason !== null) {
    // The TimeoutNow is outdated.
    const error = new RaftError('ERR_TRANSFER_REFUSED', `refused to start an election: ${reason}`);
    node.log.warn({ reason }, 'rejecting leadership transfer');
    return out.fail(requestID, error);
  }
  out.push({
    kind: 'reply',
    requestID,
    reply: new TimeoutNowResponse({ rpcHeader: node.self.header }),
  });
  campaign(node, now, out, { fromTransfer: true });
};
