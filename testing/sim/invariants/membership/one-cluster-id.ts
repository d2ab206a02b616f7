import { utf8ToString } from '../../../../internal/bytes.ts';
import type { RPCHeader } from '../../../../raft/ports/messages.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';

/**
 * All messages that carry a cluster ID carry the same one. Members with different IDs would reject
 * each other forever. A recovery starts a new cluster, with a new ID.
 */
export const oneClusterID: Invariant = {
  name: 'one-cluster-id',
  source: 'docs/migration/differences-from-go.md#cluster-ids',
  watch(_facts, violated) {
    let known = '';
    let survivorID = '';
    const replaced = new Set<string>();
    const check = ({ id }: NodeView, { clusterID }: RPCHeader): void => {
      const sent = utf8ToString(clusterID ?? null);
      if (sent === '' || sent === known) return;
      // A delayed request from before the recovery can give an emptied server the old ID.
      if (replaced.has(sent) && id !== survivorID) return;
      if (known !== '') violated(`${id} sent cluster ID ${sent}, but other servers sent ${known}`);
      known = sent;
    };
    return {
      recovering({ id }) {
        survivorID = id;
        replaced.add(known);
        known = '';
      },
      requestSent: (node, { rpcHeader }) => check(node, rpcHeader),
      replySent: (node, _request, { rpcHeader }) => check(node, rpcHeader),
    };
  },
};
