import { utf8ToString } from '../../../../internal/bytes.ts';
import type { RPCHeader } from '../../../../raft/ports/messages.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';

/**
 * Servers that name a cluster in their messages all name the same one: members with different IDs
 * would refuse each other for ever.
 */
export const oneClusterID: Invariant = {
  name: 'one-cluster-id',
  source: 'docs/differences-from-go.md, the ID of a cluster',
  watch(_facts, violated) {
    let known = '';
    const look = ({ id }: NodeView, { clusterID }: RPCHeader): void => {
      const named = utf8ToString(clusterID ?? null);
      if (named === '' || named === known) return;
      if (known !== '') violated(`${id} says it belongs to cluster ${named}, others to ${known}`);
      known = named;
    };
    return {
      requestSent: (node, { rpcHeader }) => look(node, rpcHeader),
      replySent: (node, _request, { rpcHeader }) => look(node, rpcHeader),
    };
  },
};
