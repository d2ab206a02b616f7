import type { LeaderInfo, NodeStatus, ServerID } from '../../index.ts';

/** What a server on `serveCluster` has found while no majority of the voters is where it is listed. */
export interface RollCallStatus {
  /** The members that have responded in the last few seconds, at their current addresses. */
  readonly found: readonly LeaderInfo[];
  /** The voters that were not found with their data. */
  readonly missing: readonly ServerID[];
  /** True if the other voters are a majority, so that they can continue without a loss. */
  readonly hasMajority: boolean;
}

/**
 * A server's status in the admin API, which describes both Raft nodes and replicas. Until a replica's
 * node has started, its `role` is "Waiting", and `members` lists the members that it expects.
 */
export interface AdminStatus extends NodeStatus {
  /** True if the server was started by `startReplica`. */
  readonly isReplica: boolean;
  /** A replica's `cluster` option; empty for a Raft node. */
  readonly clusterName: string;
  /** True while a cluster of replicas is bootstrapping and accepts no writes. */
  readonly isBootstrapping: boolean;
  /** What a replica is waiting for to become ready; `null` if it is not waiting. */
  readonly waitingFor: string | null;
  /** `null` unless voters have moved, and the election needs every voter. */
  readonly rollCall: RollCallStatus | null;
}
