import { EMPTY_STATUS, type NodeStatus } from '../../raft/status/node-status.ts';
import { AdminServer } from '../../transport/admin/admin-server.ts';
import type { AdminTarget } from '../../transport/admin/request.ts';
import type { AdminParts } from './admin-parts.ts';

function statusOf({ runner, layer, joining }: AdminParts): NodeStatus {
  const { id, hasData, cluster: clusterName } = joining().introduce({ process: '' });
  const node = runner.raft?.status() ?? { ...EMPTY_STATUS, id, address: layer.addr(), hasData };
  return { ...node, isReplica: true, clusterName, waitsFor: joining().waitsFor };
}

/** Answers an operator's requests to a replica, also before its node has started. */
export function newReplicaAdmin(parts: AdminParts): AdminServer {
  const target: AdminTarget = {
    ...parts,
    status: () => statusOf(parts),
    raft: () => parts.runner.raft,
  };
  return new AdminServer(target, [
    // What a replica does otherwise than a plain node.
  ]);
}
