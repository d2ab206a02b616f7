/** Compares cluster IDs for code that has no node to apply the identity rule with. */
import type { ClusterID } from '../shared/state-parts.ts';

/** What two cluster IDs prove. If either is missing, they prove nothing. */
export function compareClusters(one: ClusterID, other: ClusterID): 'same' | 'other' | 'unknown' {
  if (one === '' || other === '') return 'unknown';
  return one === other ? 'same' : 'other';
}

/**
 * True if the server at a member's listed address may be the original of which `claimant` is a copy.
 * Otherwise, it is a namesake from another cluster. A wrong "true" refuses a member for good.
 *
 * @param there its cluster ID, '' if it has none, or null if it does not say, like a Go server
 */
export function mayBeOriginal(
  there: ClusterID | null,
  claimant: ClusterID,
  ours: ClusterID,
): boolean {
  return there === null || there === claimant || there === ours;
}

/**
 * True if a server's messages must say that it lacks an ID. A follower that has a proposed one must
 * not ask for another. A leader says so until its proposal commits, or it would pass for Go's.
 */
export function asksForClusterID(own: ClusterID, hasProposed: boolean, leads: boolean): boolean {
  return own === '' && (!hasProposed || leads);
}

/**
 * True if a joiner has no ID because it has no data, rather than data from Go.
 *
 * @param wasSentEntry true if a leader has sent it the bootstrap entry, which alone precedes the ID
 */
export function isEmptyJoiner(
  { clusterID, lastIndex }: { readonly clusterID: ClusterID; readonly lastIndex: number },
  wasSentEntry: boolean,
): boolean {
  return clusterID === '' && lastIndex <= (wasSentEntry ? 1 : 0);
}
