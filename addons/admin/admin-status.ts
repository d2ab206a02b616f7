import type { NodeStatus } from '../../index.ts';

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
}
