/** Draws conclusions from the cluster IDs that other servers report, for code that has no node. */
import type { ClusterID } from '../../raft/internal.ts';

/** The ID is empty if the server has none, and null if it does not say. */
interface Report {
  readonly clusterID: ClusterID | null;
}

/** Returns the servers that speak for a cluster. Lacking an ID is no evidence for or against any. */
export function holdersAmong<T extends Report>(reports: readonly T[]): T[] {
  return reports.filter(({ clusterID }) => clusterID);
}

/** True if the reports prove that there is more than one cluster. */
export function showSeveralClusters(reports: readonly Report[]): boolean {
  return new Set(holdersAmong(reports).map(({ clusterID }) => clusterID)).size > 1;
}

/** Returns the cluster that a survey is about: the queried server's, or else the most common one. */
export function surveyedClusterID(queried: ClusterID, reports: readonly Report[]): ClusterID {
  const ids = holdersAmong(reports).map(({ clusterID }) => clusterID);
  const countOf = (id: ClusterID | null): number => ids.filter((other) => other === id).length;
  return queried || (ids.toSorted((one, other) => countOf(other) - countOf(one))[0] ?? '');
}

/** True if a server will do for one who seeks a cluster. Without an ID to seek, any server will. */
export function isSoughtCluster(sought: ClusterID, shown: ClusterID): boolean {
  return sought === '' || shown === sought;
}

/** Returns what a response to a probe shows of its sender's cluster, like `clusterIDIn`. */
export function clusterIDInProbe(probe: {
  readonly clusterID?: ClusterID | undefined;
  readonly needsClusterID?: boolean | undefined;
}): ClusterID | null {
  return probe.clusterID ?? (probe.needsClusterID ? '' : null);
}
