import { RaftError } from '../../../internal/raft-error.ts';
import { hasVote, type ServerID, votersOf } from '../../configuration.ts';
import { ErrLeadershipTransferInProgress, ErrNotLeader } from '../../errors.ts';
import { sendNow } from '../replication/replication.ts';
import type { Effects } from '../shared/effect.ts';
import type { Handler } from '../shared/handler.ts';
import type { Now } from '../shared/input.ts';
import { lastIndexOf, type NodeState } from '../shared/node-state.ts';
import type { Leadership, Progress, Transfer } from '../shared/state-parts.ts';
import { verifyOutcome } from '../validate/senders.ts';

/** The error for a transfer without an eligible voter. */
export function noTransferTargetError(): RaftError {
  return new RaftError('ERR_NO_TRANSFER_TARGET', 'cannot find peer');
}

/** The error for a transfer to a non-member. */
export function unknownPeerError(id: ServerID): RaftError {
  return new RaftError('ERR_UNKNOWN_PEER', `cannot find replication state for ${id}`);
}

/** The error for a transfer to a non-voter. */
export function transferToNonvoterError(id: ServerID): RaftError {
  return new RaftError(
    'ERR_INVALID_TRANSFER_TARGET',
    `cannot transfer leadership to ${id}: it is not a voter`,
  );
}

/**
 * Picks the voter with the highest match index, preferring those that replied recently and are not
 * in backoff. Configuration order breaks ties. Go compares the next index, which is only a guess
 * until the server replies, and does not consider responsiveness.
 *
 * @param tried servers that must not be picked again
 */
export function pickServer(
  node: NodeState,
  leadership: Leadership,
  now: Now,
  tried: readonly ServerID[] = [],
): Progress | undefined {
  const peers = votersOf(node.configurations.latest)
    .filter(({ id }) => !tried.includes(id))
    .map(({ id }) => leadership.peers.get(id))
    .filter((peer) => peer !== undefined)
    .filter(({ mark }) => mark.readmission === null);
  const { leaderLeaseTimeoutMs } = node.config;
  const responsive = peers.filter(
    ({ lastContactMs, backingOff }) =>
      !backingOff && now.ms - lastContactMs <= leaderLeaseTimeoutMs,
  );
  const [first, ...rest] = responsive.length > 0 ? responsive : peers;
  return rest.reduce(
    (best, peer) => (peer.matchIndex > (best?.matchIndex ?? 0) ? peer : best),
    first,
  );
}

/** Starts a transfer: replicates all entries to the target, then tells it to campaign. */
export const onTransfer: Handler<'transfer'> = (node, { target, requestID }, now, out) => {
  const reject = (error: Error): void => out.fail(requestID, error);
  const { leadership } = node;
  if (leadership === null) return reject(ErrNotLeader);
  if (leadership.transfer !== null) {
    node.logger.debug({}, 'leadership transfer in progress');
    return reject(ErrLeadershipTransferInProgress);
  }
  const peer =
    target === null ? pickServer(node, leadership, now) : leadership.peers.get(target.id);
  if (peer === undefined) {
    return reject(target === null ? noTransferTargetError() : unknownPeerError(target.id));
  }
  if (!hasVote(node.configurations.latest, peer.server.id)) {
    return reject(transferToNonvoterError(peer.server.id));
  }
  out.setTimer('transfer', node.config.electionTimeoutMs);
  const tried = target === null ? [] : null;
  transferTo(node, peer, { requestID, tried, ...(target ?? peer.server) }, out);
};

/** Sends the target its missing entries. Its reply advances the transfer. */
function transferTo(
  node: NodeState,
  peer: Progress,
  { requestID, tried, id, address }: Pick<Transfer, 'requestID' | 'tried' | 'id' | 'address'>,
  out: Effects,
): void {
  node.logger.debug({ id, address }, 'starting leadership transfer');
  const { round } = peer.leadership;
  peer.leadership.transfer = { requestID, tried, id, address, phase: 'catching-up', round };
  sendNow(node, peer, out);
}

/**
 * Handles a target that is unreachable or rejects the transfer. If the target was picked
 * automatically, tries another, so that a server that is shutting down does not stall the cluster.
 */
export function onTargetFailed(
  node: NodeState,
  transfer: Transfer,
  now: Now,
  out: Effects,
  error = noTransferTargetError(),
): void {
  const { leadership } = node;
  if (leadership === null || leadership.transfer !== transfer) return;
  const { requestID, tried } = transfer;
  const failed = [...(tried ?? []), transfer.id];
  const peer = tried === null ? undefined : pickServer(node, leadership, now, failed);
  if (peer === undefined) return finishTransfer(node, leadership, error, out);
  transferTo(node, peer, { requestID, tried: failed, ...peer.server }, out);
}

/**
 * Sends TimeoutNow once the target has every entry and has replied to a request sent after the
 * transfer began. A paused server must not be sent TimeoutNow, because it could process it long
 * after the transfer has failed.
 */
export function maybeSendTimeoutNow(
  node: NodeState,
  peer: Progress,
  round: number,
  out: Effects,
): void {
  const { transfer } = peer.leadership;
  if (transfer === null || transfer.id !== peer.server.id) return;
  if (transfer.phase !== 'catching-up' || peer.matchIndex < lastIndexOf(node)) return;
  if (round <= transfer.round || peer.mark.isDiscounted) return;
  transfer.phase = 'timeout-now-sent';
  // Restart the timeout. Go does not wait for the target's reply before it sends TimeoutNow, so
  // that wait must not use up the time allowed for TimeoutNow.
  out.setTimer('transfer', node.config.electionTimeoutMs);
  const { id } = transfer;
  out.push({ kind: 'sendTimeoutNow', transfer, id, address: node.addresses.of(transfer) });
}

/** Handles the TimeoutNow result. On success, restarts the timeout to allow for the election. */
export const onTimeoutNowReply: Handler<'timeoutNowReply'> = (node, input, now, out) => {
  const { transfer, outcome } = input;
  const { error = null } = verifyOutcome(node, transfer.id, outcome, now.ms);
  if (node.leadership?.transfer !== transfer) return;
  if (error === null) {
    out.setTimer('transfer', node.config.electionTimeoutMs);
    return;
  }
  const text = `failed to make TimeoutNow RPC to ${transfer.id}: ${error.message}`;
  onTargetFailed(node, transfer, now, out, new RaftError('ERR_LEADERSHIP_TRANSFER_FAILED', text));
};

/** Fails a transfer that has timed out. This node remains the leader. */
export function onTransferTimeout(node: NodeState, out: Effects): void {
  if (node.leadership?.transfer == null) return;
  finishTransfer(
    node,
    node.leadership,
    new RaftError('ERR_LEADERSHIP_TRANSFER_TIMEOUT', 'leadership transfer timeout'),
    out,
  );
}

/**
 * Finishes the current transfer, if any. A null `error` means this server is no longer leader,
 * which counts as success even if a server other than the target won.
 */
export function finishTransfer(
  node: NodeState,
  leadership: Leadership,
  error: Error | null,
  out: Effects,
): void {
  const { transfer } = leadership;
  if (transfer === null) return;
  node.logger.debug({}, error?.message ?? 'lost leadership during transfer (expected)');
  leadership.transfer = null;
  out.cancelTimer('transfer');
  if (error !== null) out.fail(transfer.requestID, error);
  else out.push({ kind: 'settle', requestID: transfer.requestID, value: undefined });
}
