import { assert } from '../../../internal/assert.ts';
import {
  type Configuration,
  type ConfigurationChange,
  ConfigurationChangeCommand,
  configurationChangeCommandToString,
  formatServers,
  hasVote,
  inConfiguration,
  nextConfiguration,
  type Server,
} from '../../configuration.ts';
import { asError, ErrLeadershipTransferInProgress, ErrNotLeader } from '../../errors.ts';
import { LogType } from '../../ports/log.ts';
import type { Effects } from '../effect.ts';
import type { Handler } from '../handler.ts';
import type { Now } from '../input.ts';
import { hasOtherVoter, lastIndexOf, type NodeState } from '../node-state.ts';
import { resolveConfirmedReads } from '../read/verify-leader.ts';
import { sendHeartbeat } from '../replication/heartbeat.ts';
import { dispatch } from '../replication/proposal.ts';
import { drainReplication, replicate, returnToProbe } from '../replication/replication.ts';
import { type CatchUp, type Leadership, Progress, type RequestID } from '../state-parts.ts';
import { configurationProposal } from './configuration-entries.ts';
import { listIfIntact } from './emptied-voters.ts';
import { awaitsCheck, holdUntilAdded, trackChange } from './first-contact.ts';
import {
  catchUpOf,
  finishCatchUp,
  hasCaughtUp,
  isNonvoter,
  mustCatchUp,
  serverNotReadyError,
  shareCatchUp,
  startCatchUp,
} from './new-server.ts';
import { needsQuorumCheck, removalQuorumError, startQuorumCheck } from './removal.ts';

/**
 * Returns true if the next configuration change may start; until then, it waits in a queue. The
 * previous change must be committed, and so must an entry of this term (this fixes a known bug in
 * the thesis's single-server changes). No restore or removal may be in progress, and no nonvoter
 * may be joining, apart from the one in `own`.
 */
export function acceptsConfigurationChange(node: NodeState, own?: CatchUp): boolean {
  const { leadership, configurations } = node;
  if (leadership === null || leadership.transfer !== null) return true; // it is rejected at once
  return (
    configurations.latestIndex === configurations.committedIndex &&
    node.commitIndex >= leadership.commitment.startIndex &&
    leadership.restore === null &&
    leadership.removal === null &&
    [...leadership.catchUps.values()].every((other) => other === own || !isNonvoter(other))
  );
}

/**
 * Adds, removes or changes one server (§6, thesis chapter 4). The change takes effect when
 * appended; the caller's future resolves when it commits. Go: `appendConfigurationEntry`.
 */
export const onChangeConfiguration: Handler<'changeConfiguration'> = (
  node,
  { change, requestID },
  now,
  out,
) => {
  const { leadership } = node;
  if (leadership === null) return out.fail(requestID, ErrNotLeader);
  if (leadership.transfer !== null) return out.fail(requestID, ErrLeadershipTransferInProgress);
  assert(acceptsConfigurationChange(node), 'only one membership change may run at a time');
  if (isRemoved(node)) {
    // This leader's removal is committed, and it is about to shut down.
    return out.fail(requestID, ErrNotLeader);
  }
  const next = configurationAfter(node, change, requestID, out);
  if (next === null) return;
  const running = leadership.catchUps.get(change.serverID);
  if (mustCatchUp(node, change)) {
    if (running !== undefined) return shareCatchUp(running, change, requestID, out);
    const requests = new Map([[requestID, change.prevIndex]]);
    return startCatchUp(node, leadership, change, requests, now, out);
  }
  if (running !== undefined) {
    const command = configurationChangeCommandToString(change.command);
    finishCatchUp(running, serverNotReadyError(running, `superseded by ${command}`), out);
  }
  if (needsQuorumCheck(node, change)) {
    const removal = startQuorumCheck(node, leadership, { change, requestID }, now, out);
    // The leader may be the only voter that remains.
    onDecideRemoval(node, { kind: 'decideRemoval', removal }, now, out);
  } else changeConfiguration(node, leadership, change, next, [requestID], now, out);
};

/**
 * Removes or demotes a voter once a majority of the remaining voters could commit the change, or
 * fails after an election timeout. Runs on each voter's first reply, when a voter first accepts an
 * entry of this term, and on each lease check. Go has no equivalent.
 */
export const onDecideRemoval: Handler<'decideRemoval'> = (node, { removal }, now, out) => {
  const { leadership } = node;
  if (leadership?.removal !== removal || leadership.restore !== null) return;
  const quorumError = removalQuorumError(node, leadership, removal);
  if (quorumError !== null && now.ms < removal.deadlineMs) return;
  leadership.removal = null;
  const { change, requestID } = removal;
  if (quorumError !== null) return out.fail(requestID, quorumError);
  if (leadership.transfer !== null) return out.fail(requestID, ErrLeadershipTransferInProgress);
  const next = configurationAfter(node, change, requestID, out);
  if (next !== null) changeConfiguration(node, leadership, change, next, [requestID], now, out);
};

/**
 * Returns true if this leader was removed and is about to shut down. A change that adds it again
 * would be lost.
 */
function isRemoved({ config, configurations, self }: NodeState): boolean {
  return config.shutdownOnRemove && !inConfiguration(configurations.latest, self.id);
}

/**
 * The configuration after a change. If the change is invalid, rejects the request and returns null.
 */
function configurationAfter(
  node: NodeState,
  change: ConfigurationChange,
  requestID: RequestID,
  out: Effects,
): Configuration | null {
  const { latest, latestIndex } = node.configurations;
  try {
    return nextConfiguration(latest, latestIndex, change);
  } catch (error) {
    out.fail(requestID, asError(error));
    return null;
  }
}

/**
 * Checks each request of a catch-up against its own `prevIndex`, and drops those that fail. Returns
 * the new configuration, or null if no request remains.
 */
function configurationAfterCatchUp(
  node: NodeState,
  change: ConfigurationChange,
  requests: CatchUp['requests'],
  out: Effects,
): Configuration | null {
  let accepted: Configuration | null = null;
  for (const [requestID, prevIndex] of requests) {
    const next = configurationAfter(node, { ...change, prevIndex }, requestID, out);
    if (next === null) requests.delete(requestID);
    else accepted = next;
  }
  return accepted;
}

/** Appends a configuration. The requests resolve when the entry is committed. */
function changeConfiguration(
  node: NodeState,
  leadership: Leadership,
  change: ConfigurationChange,
  next: Configuration,
  requestIDs: readonly RequestID[],
  now: Now,
  out: Effects,
): void {
  node.logger.info(
    {
      command: configurationChangeCommandToString(change.command),
      'server-id': change.serverID,
      'server-addr': change.serverAddress,
      servers: formatServers(next.servers),
    },
    'updating configuration',
  );
  trackChange(node, leadership, change, out);
  const proposal = configurationProposal(next, node.self, node.config.protocolVersion < 2);
  // As in Go, a sole voter does not wait for the voter that it adds, which may not be serving yet.
  // It cannot remove or demote itself, because a configuration needs a voter.
  const commitsAlone = change.skipsChecks === true && !hasOtherVoter(node);
  const index = dispatch(node, leadership, [proposal], now, out);
  if (commitsAlone) leadership.commitment.commitAlone(node.self.id, index);
  if (requestIDs.length > 0) out.push({ kind: 'bindEntry', requestIDs, index });
  if (leadership.commitment.setConfiguration(next)) {
    out.push({ kind: 'post', input: { kind: 'commitAdvanced', leadership } });
  }
  updatePeers(node, leadership, now, out);
  const changed = leadership.peers.get(change.serverID);
  if (changed !== undefined) {
    // Without a catch-up at the same address, the server may have been emptied since its last reply.
    if (catchUpOf(changed) === undefined) changed.mark.isIntact = false;
    // The requests that carry this entry then also list the new voter.
    listIfIntact(node, changed, out);
  }
  for (const peer of leadership.peers.values()) replicate(node, peer, out);
  resolveConfirmedReads(node, leadership, out);
}

/**
 * Completes or fails a catch-up. The configuration changes right after a reply, so the server is
 * known to be alive. If another change or a transfer is in progress, the next reply retries.
 */
export const onCatchUp: Handler<'catchUp'> = (node, { catchUp }, now, out) => {
  const { change, requests, peer } = catchUp;
  const { leadership } = peer;
  if (node.leadership !== leadership || catchUpOf(peer) !== catchUp) return;
  catchUp.reported = false;
  if (catchUp.hasNewerTerm) return addWithNewerTerm(node, catchUp, now, out);
  const isReady = hasCaughtUp(node, catchUp, now);
  if (catchUp.failure !== null) {
    const what = change.command === ConfigurationChangeCommand.AddVoter ? 'voter' : 'nonvoter';
    node.logger.warn({ error: catchUp.failure }, `failed to add ${what}`);
    finishCatchUp(catchUp, catchUp.failure, out);
    return;
  }
  if (!isReady || leadership.transfer !== null || isRemoved(node)) return;
  if (!acceptsConfigurationChange(node, catchUp)) return;
  const next = configurationAfterCatchUp(node, change, requests, out);
  if (next !== null) {
    changeConfiguration(node, leadership, change, next, [...requests.keys()], now, out);
  }
  // `updatePeers` now owns the peer of a new member, so its replication does not end here.
  finishCatchUp(catchUp, null, out);
};

/**
 * Adds a server that has a newer term, such as a removed server without pre-vote. It rejects this
 * leader, and only an election can raise the cluster's term. If the leader just stepped down, the
 * next one would not contact the server, which would keep raising its term and defeat every retry.
 * So the leader first commits the server as a nonvoter, or a voter's new address, and only then
 * lets the server's term depose it.
 */
function addWithNewerTerm(node: NodeState, catchUp: CatchUp, now: Now, out: Effects): void {
  const { change, requests } = catchUp;
  const { leadership } = catchUp.peer;
  if (leadership.transfer !== null) {
    return finishCatchUp(catchUp, ErrLeadershipTransferInProgress, out);
  }
  if (isRemoved(node)) return finishCatchUp(catchUp, ErrNotLeader, out);
  if (!acceptsConfigurationChange(node, catchUp)) {
    const reason = 'it has a newer term, and another membership change or a restore is in progress';
    return finishCatchUp(catchUp, serverNotReadyError(catchUp, `${reason}. Try again`), out);
  }
  finishCatchUp(catchUp, null, out);
  // A voter that is added as a nonvoter keeps its vote, and changes only its address.
  const asNonvoter = { ...change, command: ConfigurationChangeCommand.AddNonvoter };
  const next = configurationAfterCatchUp(node, asNonvoter, requests, out);
  if (next === null) return;
  const mustPromote = !isNonvoter(catchUp) && !hasVote(next, change.serverID);
  const requestIDs = mustPromote ? [] : [...requests.keys()];
  changeConfiguration(node, leadership, asNonvoter, next, requestIDs, now, out);
  const peer = leadership.peers.get(change.serverID);
  if (peer !== undefined) peer.join.ignoreTermUntilIndex = node.configurations.latestIndex;
  // The requests stay open, and normally fail when the leader steps down.
  if (mustPromote) startCatchUp(node, leadership, change, requests, now, out);
}

/**
 * Cancels a pending membership change, unless another request shares it. A server that is already a
 * nonvoter remains one.
 */
export const onStopCatchUp: Handler<'stopCatchUp'> = (node, { requestID }, _now, out) => {
  const { leadership } = node;
  if (leadership?.removal?.requestID === requestID) leadership.removal = null;
  for (const catchUp of leadership?.catchUps.values() ?? []) {
    if (!catchUp.requests.delete(requestID)) continue;
    if (catchUp.requests.size === 0) finishCatchUp(catchUp, null, out);
    // The main loop skips a `catchUp` input that still includes an aborted request.
    else if (catchUp.reported) out.push({ kind: 'post', input: { kind: 'catchUp', catchUp } });
  }
};

/**
 * Starts and stops replication so that it matches the latest configuration. Go:
 * `startStopReplication`.
 */
export function updatePeers(node: NodeState, leadership: Leadership, now: Now, out: Effects): void {
  const { latest } = node.configurations;
  for (const server of latest.servers) {
    if (server.id === node.self.id) continue;
    const known = leadership.peers.get(server.id);
    if (known === undefined) {
      node.logger.info({ peer: server.id }, 'added peer, starting replication');
      const peer =
        adoptCatchUpPeer(leadership, server) ??
        new Progress(leadership, server, lastIndexOf(node) + 1, now.ms);
      if (awaitsCheck(node, server.id)) peer.join.hold = { until: 'checked' };
      holdUntilAdded(node, peer, out);
      leadership.peers.set(server.id, peer);
      out.push({
        kind: 'observe',
        data: { kind: 'PeerObservation', removed: false, peer: { ...server } },
      });
      sendHeartbeat(node, peer, out);
      continue;
    }
    if (known.server.address !== server.address) {
      node.logger.info({ peer: server.id }, 'updating peer');
      returnToProbe(known, out);
      known.mustSend = true;
      known.join.movedRound = leadership.round;
    }
    known.server = server;
  }
  out.recordMetric('raft.peers', latest.servers.length);
  for (const [id, peer] of leadership.peers) {
    if (inConfiguration(latest, id)) continue;
    const lastIndex = node.terms.lastIndex;
    node.logger.info({ peer: id, 'last-index': lastIndex }, 'removed peer, stopping replication');
    leadership.peers.delete(id);
    recordFormerMember(node, peer);
    const data = { kind: 'PeerObservation', removed: true, peer: { ...peer.server } } as const;
    out.push({ kind: 'observe', data });
    drainReplication(node, peer, lastIndex, out);
  }
}

/**
 * Records a removed server as a former member, with the highest committed index that it has stored.
 * Only the leader knows that index.
 */
function recordFormerMember(node: NodeState, peer: Progress): void {
  const { id, address } = peer.server;
  const held = peer.matchIndex === 0 ? null : Math.min(peer.matchIndex, node.commitIndex);
  node.formerMembers.add({ id, address, removedAt: node.configurations.latestIndex, held });
  if (held !== null && !peer.hasClusterID) peer.leadership.needsNoop = true;
}

/**
 * Appends the no-op that is due. Like every no-op, it lists the former members. During a restore or
 * after TimeoutNow, no entry may be appended, so the next commit retries.
 */
export const onAppendNoop: Handler<'appendNoop'> = (node, input, now, out) => {
  const { leadership } = input;
  if (node.leadership !== leadership || !leadership.needsNoop) return;
  if (leadership.restore !== null || leadership.transfer?.phase === 'timeout-now-sent') return;
  leadership.needsNoop = false;
  const noop = { type: LogType.LogNoop, data: node.formerMembers.encode(), extensions: null };
  dispatch(node, leadership, [noop], now, out);
};

/** Takes over the replication state used to catch this server up, if any. */
function adoptCatchUpPeer(leadership: Leadership, server: Server): Progress | undefined {
  const peer = leadership.catchUps.get(server.id)?.peer;
  if (peer?.join.phase !== 'catching-up' || peer.server.address !== server.address)
    return undefined;
  peer.join.phase = null;
  peer.server = server;
  peer.confirmedRound = 0;
  return peer;
}
