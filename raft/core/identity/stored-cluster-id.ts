/** Decides which cluster a server's stored data belongs to, and what it means if it names none. */
import type { SnapshotMeta } from '../../ports/snapshot.ts';
import type { ClusterID } from '../shared/state-parts.ts';

/** A snapshot or a recovery request. */
type Source = Pick<SnapshotMeta, 'clusterID'>;

/** Returns the newest snapshot with a cluster ID. Snapshots from Go leaders have none. */
export function newestWithClusterID<T extends Source>(newestFirst: readonly T[]): T | undefined {
  return newestFirst.find(({ clusterID = '' }) => clusterID !== '');
}

/**
 * Returns the ID with which a server starts. The newest snapshot that contains one wins: a crash may
 * have happened between an installation or recovery and the write to the stable store.
 */
export function clusterIDAtStartup(recorded: ClusterID, newestFirst: readonly Source[]): ClusterID {
  return newestWithClusterID(newestFirst)?.clusterID ?? recorded;
}

/** Returns the ID of data that is to be reset. The other sources stand in for a corrupt record. */
export function clusterIDForReset(
  recorded: ClusterID,
  recovery: Source | null,
  snapshot: Source | null,
): ClusterID {
  return recorded || recovery?.clusterID || snapshot?.clusterID || '';
}

/** Returns who must confirm that a reset loses no writes. No leader can vouch for data without an ID. */
export function whoConfirmsReset(
  clusterID: ClusterID,
  hasData: boolean,
): 'leader' | 'operator' | 'nobody' {
  if (clusterID !== '') return 'leader';
  return hasData ? 'operator' : 'nobody';
}
