import { utf8ToString } from '../../../../internal/bytes.ts';
import type { ServerID } from '../../../../raft/configuration.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';

/**
 * The rule for emptied voters never applies to a server that has kept its disk, so an intact cluster
 * behaves as if the rule did not exist. Such a server does not reply with the mark once a leader has
 * listed it, and no stale reply makes another server report it as emptied.
 */
export const intactServersCount: Invariant = {
  name: 'intact-servers-count',
  source: 'quorate, invariant 41: an emptied voter counts only after readmission',
  watch(facts, violated) {
    const listed = new Set<ServerID>();
    const lastLists = new Map<NodeView, Uint8Array>();
    /** The servers whose latest step may have read a marked reply. */
    const readers = new Set<NodeView>();
    const isIntact = (id: ServerID): boolean => facts.diskLossesOf(id) === 0;
    return {
      requestSent(node, { rpcHeader: { knownServers } }) {
        if (!knownServers || lastLists.get(node) === knownServers) return;
        lastLists.set(node, knownServers);
        const { voters }: { readonly voters: ServerID[] } = JSON.parse(utf8ToString(knownServers));
        for (const id of voters) listed.add(id);
      },
      replySent(node, _request, { rpcHeader }) {
        if (rpcHeader.isNew !== true || !listed.has(node.id) || !isIntact(node.id)) return;
        violated(`${node.id} has kept its disk, but replies as new after a leader has listed it`);
      },
      replyReceived(node, { rpcHeader }) {
        if (rpcHeader.isNew === true && listed.has(utf8ToString(rpcHeader.id))) readers.add(node);
      },
      stepped(node) {
        if (!readers.delete(node)) return;
        for (const id of node.raft?.status().emptiedVoters.filter(isIntact) ?? []) {
          violated(`${node.id} reports ${id} as emptied, but that server has kept its disk`);
        }
      },
    };
  },
};
