import { RaftError } from '../../../internal/raft-error.ts';
import { decodeConfiguration, decodePeers } from '../../configuration-codec.ts';
import { asError } from '../../errors.ts';
import { type InstallSnapshotRequest, InstallSnapshotResponse } from '../../ports/messages.ts';
import { SnapshotVersionMax } from '../../ports/snapshot.ts';
import { updateCampaignGuard } from '../election/campaign-guard.ts';
import { followLeader } from '../election/term.ts';
import { adoptClusterID, clusterIDOfInstall, commitClusterID } from '../identity/cluster-id.ts';
import { dropLog } from '../log/configuration-entries.ts';
import type { Effects } from '../shared/effect.ts';
import type { Handler } from '../shared/handler.ts';
import type { Now } from '../shared/input.ts';
import type { NodeState } from '../shared/node-state.ts';
import type { NewSnapshot, RequestID } from '../shared/state-parts.ts';
import { isNewerThanSnapshot } from '../validate/committed-entries.ts';

function replyToInstallSnapshot(
  node: NodeState,
  requestID: RequestID,
  success: boolean,
  out: Effects,
): void {
  const fields = { rpcHeader: node.self.header, term: node.currentTerm, success };
  out.push({ kind: 'reply', requestID, reply: new InstallSnapshotResponse(fields) });
}

/** Decodes the snapshot's configuration and the index at which it was written. */
function decodeSnapshotConfiguration(
  node: NodeState,
  request: InstallSnapshotRequest,
): Pick<NewSnapshot, 'configuration' | 'configurationIndex'> {
  const { configurationIndex, lastLogIndex } = request;
  if (request.snapshotVersion > 0) {
    const configuration = decodeConfiguration(request.configuration ?? new Uint8Array());
    return { configuration, configurationIndex };
  }
  try {
    const configuration = decodePeers(request.peers ?? new Uint8Array(), node.self);
    return { configuration, configurationIndex: lastLogIndex };
  } catch (error) {
    const { message } = asError(error);
    throw new RaftError('ERR_MALFORMED_REQUEST', `failed to decode peers: ${message}`);
  }
}

/**
 * Handles InstallSnapshot (§7, figure 13). The main loop handles nothing else until the reply: no
 * entry may be appended to a log that is about to be replaced.
 */
export const onInstallSnapshot: Handler<'installSnapshot'> = (
  node,
  { request, requestID },
  now,
  out,
) => {
  if (request.term < node.currentTerm) {
    node.logger.info(
      { 'request-term': request.term, 'current-term': node.currentTerm },
      'ignoring installSnapshot request with older term than current term',
    );
    return replyToInstallSnapshot(node, requestID, false, out);
  }
  followLeader(node, request, now, out);
  // Skip log comparison: the leader has compacted the entries that `comparisonStart` would request,
  // and could only resend this snapshot.
  node.comparedLeader = { id: node.leaderID, address: node.leaderAddress };

  const replacesOurs = isNewerThanSnapshot(node, request.lastLogIndex, request.lastLogTerm);
  if (request.lastLogIndex <= node.lastApplied && !replacesOurs) {
    // The snapshot is already applied. Restoring it would undo later entries.
    out.push({ kind: 'drainSnapshot', requestID });
    node.lastContactMs = now.ms;
    return replyToInstallSnapshot(node, requestID, true, out);
  }
  receive(node, request, requestID, out);
};

function receive(
  node: NodeState,
  request: InstallSnapshotRequest,
  requestID: RequestID,
  out: Effects,
): void {
  try {
    const snapshot: NewSnapshot = {
      requestID,
      version: SnapshotVersionMax,
      index: request.lastLogIndex,
      term: request.lastLogTerm,
      ...decodeSnapshotConfiguration(node, request),
      clusterID: clusterIDOfInstall(node, request.rpcHeader),
      size: request.size,
    };
    updateCampaignGuard(node, { term: request.term, commitIndex: null }, out);
    node.installation = snapshot;
    out.push({ kind: 'receiveSnapshot', ...snapshot });
  } catch (error) {
    out.fail(requestID, asError(error));
  }
}

/**
 * Completes an installation. On success, the FSM has restored the snapshot and it is the newest in
 * the store. On failure, nothing has changed.
 */
export const onSnapshotReceived: Handler<'snapshotReceived'> = (node, { error }, now, out) => {
  const { installation } = node;
  if (installation === null) return;
  node.installation = null;
  if (error === null) return install(node, installation, now, out);
  out.fail(installation.requestID, error);
};

/**
 * Keeps the entries after the snapshot if the log contains the snapshot's last entry with the same
 * term. Otherwise deletes the whole log, because keeping it would make this server reject the
 * leader's entries forever (upstream #697).
 */
function install(node: NodeState, installation: NewSnapshot, now: Now, out: Effects): void {
  const { index, term, configuration, configurationIndex, clusterID, requestID } = installation;
  const keepsSuffix = node.terms.termAt(index) === term;

  node.snapshotIndex = index;
  node.snapshotTerm = term;
  node.lastApplied = index;
  node.commitIndex = Math.max(node.commitIndex, index);
  const { configurations } = node;
  const isNewerThanCommitted = configurations.committedIndex < configurationIndex;
  const replacesLatest = !keepsSuffix || configurations.latestIndex <= index;
  if (isNewerThanCommitted) {
    node.formerMembers.recordRemovals(configurations.committed, configuration, configurationIndex);
  }
  if (isNewerThanCommitted || replacesLatest) {
    configurations.committed = configuration;
    configurations.committedIndex = configurationIndex;
  }
  if (replacesLatest) {
    configurations.latest = configuration;
    configurations.latestIndex = configurationIndex;
    node.addresses.clear();
  }
  if (keepsSuffix) {
    compactUpTo(node, index, out);
  } else {
    dropLog(node, out);
    node.commitIndex = index;
  }
  adoptClusterID(node, clusterID, out);
  commitClusterID(node, out);
  node.logger.info({}, 'Installed remote snapshot');
  node.lastContactMs = now.ms;
  replyToInstallSnapshot(node, requestID, true, out);
}

/** Compacts the entries that the snapshot covers, except those kept for slow followers. */
function compactUpTo(node: NodeState, index: number, out: Effects): void {
  const upTo = Math.min(index, node.terms.lastIndex - node.config.trailingLogs);
  if (upTo < node.terms.firstIndex) return;
  node.terms.compactUpTo(upTo);
  out.push({ kind: 'compactLog', upTo });
}
