import { formatDuration } from '../../../internal/time/duration.ts';
import { formatServers, hasVote, votersOf } from '../../configuration.ts';
import { ProtocolVersionMax, ProtocolVersionMin } from '../../ports/messages.ts';
import { SnapshotVersionMax, SnapshotVersionMin } from '../../ports/snapshot.ts';
import { RaftState, raftStateToString } from '../../state.ts';
import type { NodeContext } from '../context.ts';

/**
 * Time since the last contact with the leader: "0" on the leader itself, "never", or a Go duration.
 */
function lastContact({ node, published, clock }: NodeContext): string {
  if (published.role === RaftState.Leader) return '0';
  if (node.lastContactMs === undefined) return 'never';
  return formatDuration(Math.max(0, clock.monotonicMs() - node.lastContactMs));
}

/** The node's state as strings, under hashicorp's keys. Go: `Stats`. */
export function statsOf(context: NodeContext, pendingBatches: number): Record<string, string> {
  const { node, published } = context;
  const { latest, latestIndex } = node.configurations;
  const self = node.self.id;
  const otherVoters = votersOf(latest).filter((server) => server.id !== self).length;
  return {
    state: raftStateToString(published.role),
    term: String(published.term),
    last_log_index: String(published.lastIndex),
    last_log_term: String(Math.max(node.terms.lastTerm, node.snapshotTerm)),
    commit_index: String(published.commitIndex),
    applied_index: String(published.lastApplied),
    fsm_pending: String(pendingBatches),
    last_snapshot_index: String(node.snapshotIndex),
    last_snapshot_term: String(node.snapshotTerm),
    protocol_version: String(node.config.protocolVersion),
    protocol_version_min: String(ProtocolVersionMin),
    protocol_version_max: String(ProtocolVersionMax),
    snapshot_version_min: String(SnapshotVersionMin),
    snapshot_version_max: String(SnapshotVersionMax),
    latest_configuration_index: String(latestIndex),
    latest_configuration: formatServers(latest.servers),
    cluster_id: node.clusterID,
    num_peers: String(hasVote(latest, self) ? otherVoters : 0),
    last_contact: lastContact(context),
  };
}
