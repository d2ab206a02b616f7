/** Decides whether a failed operation of the idle operator is a liveness violation. @module */
import { Configuration, type ServerID } from '../../../raft/configuration.ts';
import { hasCode } from '../../../raft/errors.ts';
import type { Exemption } from '../../../testing/sim/checker/exemptions.ts';
import { hasMajority } from '../../../testing/sim/checker/reference-rules.ts';

/** What an operation does, and to which server. */
export interface Action {
  readonly kind: 'add' | 'remove' | 'transfer leadership to';
  readonly id: ServerID;
}

/** Returns an exemption if the servers that survived a loss cannot complete the action. */
export function exemptionForLoss(
  { kind, id }: Action,
  configuration: Configuration,
  survivors: readonly ServerID[],
): Exemption | null {
  const hasSurvived = (server: ServerID): boolean => survivors.includes(server);
  if (!hasMajority(configuration, hasSurvived)) return 'quorum-lost';
  if (kind !== 'remove') return hasSurvived(id) ? null : 'target-lost';
  const remaining = new Configuration(configuration.servers.filter((server) => server.id !== id));
  return hasMajority(remaining, hasSurvived) ? null : 'quorum-lost';
}

/** What the simulator knows about the data of a server that is being added. */
interface Newcomer {
  /** True if the run has Go servers, which send a joiner entries without recording the join. */
  readonly hasGoServers: boolean;
  /** True after a recovery, when a delayed request from the old cluster can bring entries. */
  readonly isAfterRecovery: boolean;
  /** True if either the leader or the server has a cluster ID, but not both. */
  readonly onlyOneHasClusterID: boolean;
  /** True if neither has a cluster ID. */
  readonly neitherHasClusterID: boolean;
  /** True if the server was never a member, and a failed join left it with uncommitted entries. */
  readonly hasOrphanedEntries: boolean;
  /** The server's cluster ID if a recovery has replaced that ID, and otherwise `null`. */
  readonly oldClusterID: string | null;
}

/** Returns an exemption if `addVoter` was right to refuse the server with this error. */
export function exemptionForRefusal(error: Error | null, newcomer: Newcomer): Exemption | null {
  if (error === null || !hasCode(error, 'ERR_SERVER_NOT_READY')) return null;
  const { onlyOneHasClusterID, neitherHasClusterID, hasOrphanedEntries, oldClusterID } = newcomer;
  if (/expected an empty server|reset DIR/.test(error.message)) {
    const { hasGoServers, isAfterRecovery } = newcomer;
    if (onlyOneHasClusterID && (hasGoServers || isAfterRecovery)) return 'no-cluster-id';
    if (hasGoServers && neitherHasClusterID && hasOrphanedEntries) return 'interrupted-join';
  }
  if (oldClusterID === null) return null;
  // Only the text of the server's ERR_CLUSTER_MISMATCH reaches the leader.
  return error.message.includes(`belongs to cluster ${oldClusterID}`) ? 'old-cluster-id' : null;
}
