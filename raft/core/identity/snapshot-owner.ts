/** Decides whether a stored snapshot is this server's own, or another cluster's. */
import { Configuration, type ServerID } from '../../configuration.ts';
import type { SnapshotMeta } from '../../ports/snapshot.ts';
import type { SnapshotEnd } from '../../ports/stable.ts';
import type { ClusterID } from '../shared/state-parts.ts';
import { lineageAfterLoss, lineageOf, recoveredClusterID } from './cluster-id.ts';

/** What a server knows about its own snapshots. */
export interface Owner {
  readonly clusterID: ClusterID;
  readonly serverID: ServerID;
  /** The snapshot that its log depends on. */
  readonly needed: SnapshotEnd;
  /** True while a recovery at startup is pending, which picks a random cluster ID. */
  readonly isRecovering?: boolean;
}

/** True if the snapshot has the shape of one that a recovery at startup writes. */
function isFromStartupRecovery({
  index,
  configuration,
  configurationIndex,
}: SnapshotMeta): boolean {
  return configurationIndex === index && configuration.servers.length === 1;
}

/** True if a recovery may have started a new lineage with this snapshot. */
export function mayStartLineage(meta: SnapshotMeta): boolean {
  const { clusterID = '', configuration, index } = meta;
  return (
    isFromStartupRecovery(meta) || lineageOf(clusterID) === lineageAfterLoss(configuration, index)
  );
}

/**
 * A snapshot without a cluster ID counts as the server's own, because Go writes none. A recovery
 * changes the cluster ID, so only the lineage is compared. That cannot tell apart two clusters that
 * were recovered without an ID.
 */
export function isOwnSnapshot(meta: SnapshotMeta, owner: Owner): boolean {
  const { clusterID = '', configuration, index } = meta;
  if (clusterID === '' || lineageOf(clusterID) === lineageOf(owner.clusterID)) return true;
  // The stable store learns the ID of a recovery only at the next start.
  if (clusterID === recoveredClusterID(owner.clusterID, configuration, index, true)) return true;
  return owner.isRecovering === true && isFromStartupRecovery(meta);
}

/**
 * True if the server's lineage began with a recovery that gave up this snapshot. The recovery's own
 * snapshot has the same index and term.
 */
export function wasGivenUp(
  meta: SnapshotMeta,
  { clusterID, serverID }: Pick<Owner, 'clusterID' | 'serverID'>,
): boolean {
  const lineage = lineageOf(clusterID);
  if (!meta.clusterID || lineageOf(meta.clusterID) === lineage) return false;
  const alone = new Configuration([{ id: serverID, address: '' }]);
  return lineage === lineageAfterLoss(alone, meta.index);
}

/**
 * Returns what a starting server checks its snapshots against. One that crashed while it installed
 * its first snapshot learns the ID from that snapshot, so only its term can expose a foreign one.
 */
export function snapshotCheckFor(recorded: ClusterID): 'cluster-id' | 'term' {
  return recorded === '' ? 'term' : 'cluster-id';
}

/** Returns the term that a server must have reached to take its ID from a snapshot, if that has one. */
export function termToAdopt({ clusterID, term }: SnapshotMeta): number | null {
  return clusterID ? term : null;
}
