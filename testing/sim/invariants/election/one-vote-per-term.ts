import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import type { SimDisk } from '../../disk/disk.ts';

/**
 * A server votes for at most one candidate per term, even across crashes. Both its replies and its
 * persisted votes are checked. Each disk counts as its own server, since an emptied voter cannot
 * know its earlier votes.
 */
export const oneVotePerTerm: Invariant = {
  name: 'one-vote-per-term',
  source: "Raft paper, §5.2 and Figure 2 (votedFor is persistent); Ongaro's thesis, §3.8",
  watch(_facts, violated) {
    const votesByServer = new Map<SimDisk, Map<string, string>>();
    const check = ({ id, stableDisk }: NodeView, ballot: string, candidate: string): void => {
      const votes = votesByServer.getOrInsertComputed(stableDisk, () => new Map<string, string>());
      const before = votes.getOrInsert(ballot, candidate);
      if (before !== candidate)
        violated(`${id} ${ballot} votes a second time, for another candidate`);
    };
    return {
      replySent(node, request, reply) {
        if (request.kind !== 'RequestVoteRequest' || reply.kind !== 'RequestVoteResponse') return;
        if (!reply.granted) return;
        // Compare IDs, since two servers may advertise the same address. The disk stores only
        // addresses.
        check(node, `in term ${request.term}`, String(request.rpcHeader.id));
      },
      writeSynced(node, write) {
        if (write.kind !== 'keys') return;
        const term = write.writes.get('LastVoteTerm');
        if (typeof term !== 'number') return;
        const written = write.writes.get('LastVoteCand');
        const candidate = written ?? node.stableDisk.durable.bytes('LastVoteCand');
        check(node, `on its disk in term ${term}`, String(candidate));
      },
    };
  },
};
