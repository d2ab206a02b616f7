/**
 * Gives an ID to a cluster whose log Go has compacted, and to the members that lack it (invariant
 * 44: a leader without a cluster ID first hears from every member).
 *
 * A compacted entry may have assigned an ID that only some members know, and a second ID would lock
 * them out. Silence is not an answer: a Go server may hide an ID that it has in its log.
 */
import type { ServerID } from '../../configuration.ts';
import { LogType } from '../../ports/log.ts';
import type { RPCHeader } from '../../ports/messages.ts';
import type { Effects } from '../shared/effect.ts';
import type { Proposal } from '../shared/input.ts';
import type { NodeState } from '../shared/node-state.ts';
import type { ClusterID, Leadership, Progress } from '../shared/state-parts.ts';
import { clusterIDData, clusterIDOf } from './cluster-id.ts';

const SEE = 'docs/migration/mixed-clusters.md#wait-for-the-cluster-id';

/** A server's cluster ID, '' if it needs one, or null if it has not answered. */
interface ClusterIDReport {
  readonly id: ServerID;
  readonly clusterID: ClusterID | null;
}

/** Returns the servers that are being added, or checked at a new address. */
function joinersOf({ catchUps }: Leadership): Progress[] {
  return [...catchUps.values()].flatMap(({ peer }) => (peer.join.phase === null ? [] : peer));
}

/** Returns what each other member and joiner has said, or nothing once the leader has an ID. */
export function clusterIDReports(node: NodeState, leadership: Leadership): ClusterIDReport[] {
  if (node.clusterID !== '' || node.proposedClusterID !== null) return [];
  const reports: ClusterIDReport[] = [];
  for (const { id } of node.configurations.latest.servers) {
    if (id === node.self.id) continue;
    reports.push({ id, clusterID: leadership.peers.get(id)?.reportedClusterID ?? null });
  }
  for (const { server, reportedClusterID } of joinersOf(leadership)) {
    reports.push({ id: server.id, clusterID: reportedClusterID });
  }
  return reports;
}

/** Returns the different IDs that members have reported. */
function knownIDs(reports: readonly ClusterIDReport[]): ClusterID[] {
  return [...new Set(reports.flatMap(({ clusterID }) => clusterID || []))];
}

/** Returns the ID that the leader must announce now, '' for a new one, or null. */
function dueClusterID(node: NodeState, leadership: Leadership): ClusterID | null {
  if (node.proposedClusterID !== null) return null;
  if (node.clusterID !== '') {
    const peers = [...leadership.peers.values(), ...joinersOf(leadership)];
    return peers.some((peer) => peer.reportedClusterID === '') ? node.clusterID : null;
  }
  // If its removal is undone, a server is a member that nobody has asked.
  if (node.configurations.latestIndex > node.commitIndex) return null;
  const reports = clusterIDReports(node, leadership);
  if (reports.some(({ clusterID }) => clusterID === null)) return null;
  const [known = '', other] = knownIDs(reports);
  return other === undefined ? known : null;
}

/**
 * Records what a server has said about its ID when it accepted the entries up to `index`. Before it
 * has this leader's first entry, it may still receive an older entry that proposes one.
 */
export function recordClusterID(
  node: NodeState,
  peer: Progress,
  index: number,
  header: RPCHeader,
  out: Effects,
): void {
  const { leadership } = peer;
  if (peer.hasClusterID) {
    peer.reportedClusterID = node.clusterID;
    return;
  }
  if (index < Math.max(leadership.commitment.startIndex, leadership.clusterIDIndex)) return;
  peer.reportedClusterID = header.needsClusterID === true ? '' : clusterIDOf(header);
  if (peer.reportedClusterID === null || dueClusterID(node, leadership) === null) return;
  out.push({ kind: 'post', input: { kind: 'appendNoop', leadership } });
}

/** True if the leader has no ID, and no peer whose reply would make it assign one. */
export function assignsIDAlone(node: NodeState, leadership: Leadership): boolean {
  return node.clusterID === '' && leadership.peers.size === 0;
}

/** Returns the no-op with the cluster ID, which the leader must append at once, if one is due. */
export function startAnnouncement(node: NodeState, leadership: Leadership): Proposal | null {
  const clusterID = dueClusterID(node, leadership);
  if (clusterID === null) return null;
  const holders = clusterIDReports(node, leadership).filter((report) => report.clusterID);
  if (holders.length > 0) {
    node.logger.warn(
      { 'cluster-id': clusterID, from: holders.map(({ id }) => id).join(', ') },
      'taking the cluster ID that only some members have. If they came from another cluster, both ' +
        `now have this ID; see ${SEE}`,
    );
  }
  for (const peer of [...leadership.peers.values(), ...joinersOf(leadership)]) {
    peer.reportedClusterID = null;
  }
  return { type: LogType.LogNoop, data: clusterIDData(node, clusterID), extensions: null };
}

/** Logs why the cluster has no ID, whenever the reason has changed. A migration can take weeks. */
export function logClusterIDWait(node: NodeState, leadership: Leadership): void {
  if (node.clusterID !== '') return;
  const reports = clusterIDReports(node, leadership);
  const hasConflict = knownIDs(reports).length > 1;
  const servers = reports
    .filter(({ clusterID }) => (hasConflict ? clusterID : clusterID === null))
    .map(({ id, clusterID }) => (hasConflict ? `${id}=${clusterID}` : id))
    .join(', ');
  if (servers === leadership.loggedClusterIDWait) return;
  leadership.loggedClusterIDWait = servers;
  if (hasConflict) {
    node.logger.error({ servers }, `members report different cluster IDs; see ${SEE}`);
  } else if (servers !== '') {
    const text = 'the cluster gets its ID once these servers run this release, or are removed';
    node.logger.info({ servers }, `${text}; see ${SEE}`);
  }
}
