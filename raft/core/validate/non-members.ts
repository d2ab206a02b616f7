/**
 * Refuses the servers of a migrated cluster that has no ID yet. Such a cluster may list this
 * server's address for a member of the same name, and its leader would overwrite this server's log.
 */
import { RaftError } from '../../../internal/raft-error.ts';
import type { RPCRequest } from '../../ports/messages.ts';
import type { PeerName } from '../../ports/transport.ts';
import { isSamePlace } from '../membership/moves.ts';
import { lastEntryOf, type NodeState } from '../node-state.ts';

/** Returns every address at which this server knows a member to be. */
function knownPlaces(node: NodeState): PeerName[] {
  const { latest, committed } = node.configurations;
  const { offer, roster } = node.addresses;
  return [
    // A server that is catching up replays configurations that do not list its leader.
    { id: node.leaderID, address: node.leaderAddress },
    ...latest.servers,
    ...committed.servers,
    ...(offer?.roll.found ?? []),
    ...[...(roster?.addresses ?? [])].map(([id, address]) => ({ id, address })),
  ];
}

/** True for a candidate that cannot get this vote, such as a member that has missed the ID's entry. */
function isBehind(node: NodeState, request: RPCRequest): boolean {
  if (request.kind !== 'RequestVoteRequest' && request.kind !== 'RequestPreVoteRequest') {
    return false;
  }
  const { index, term } = lastEntryOf(node);
  return (request.lastLogTerm - term || request.lastLogIndex - index) < 0;
}

/**
 * Returns an error if this server has a cluster ID, and the sender says that it has none although
 * it is not a member at that address. Only a node that guards moves can rely on listed addresses.
 */
export function nonMemberError(
  node: NodeState,
  sender: PeerName,
  request: RPCRequest,
): RaftError | null {
  const { self, clusterID, addresses } = node;
  if (request.rpcHeader.needsClusterID !== true || clusterID === '') return null;
  if (!addresses.guardsMoves || isBehind(node, request)) return null;
  const isSender = ({ id, address }: PeerName): boolean =>
    id === sender.id && isSamePlace(self, id, address, sender.address);
  if (knownPlaces(node).some(isSender)) return null;
  return new RaftError(
    'ERR_CLUSTER_MISMATCH',
    `server "${sender.id}" at ${sender.address} has no cluster ID, and server "${self.id}" at ` +
      `${self.address} belongs to cluster ${clusterID} and does not list it there. Check the peer ` +
      'addresses. If both are in one cluster, transfer the leadership to a member that has kept ' +
      'its address; see docs/migration/mixed-clusters.md#wait-for-the-cluster-id',
  );
}
