/**
 * Decides what a missing cluster ID means for a replica. Unlike a server that came from Go, a replica
 * stores the ID before any entry, so one that has none is empty.
 */
import type { ClusterID } from '../../../raft/internal.ts';

/** True if a store is taken. A pending recovery brings an ID, which is recorded only afterward. */
export function belongsToCluster(recorded: ClusterID, awaitsRecovery: boolean): boolean {
  return recorded !== '' || awaitsRecovery;
}

/**
 * True if a replica that shows this ID can have sent the request. It requests admission only while it
 * is empty, and anything else only afterward. Otherwise the request is stale, or an impostor's.
 */
export function canHaveRequested(shown: ClusterID, isAdmission: boolean): boolean {
  return (shown === '') === isAdmission;
}

/** Returns how a replica stands toward its cluster, given how many members of it have responded. */
export function standingOf(own: ClusterID, members: number): 'member' | 'outsider' | 'no-cluster' {
  if (own !== '') return 'member';
  return members > 0 ? 'outsider' : 'no-cluster';
}
