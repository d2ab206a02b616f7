import type { ClusterID } from '../../raft/internal.ts';

/** Formats a cluster ID for a message. `--accept-data-loss` takes the same text. */
export function formatClusterID(clusterID: ClusterID): string {
  return clusterID || 'unknown';
}
