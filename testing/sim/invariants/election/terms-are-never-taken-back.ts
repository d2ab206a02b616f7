import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';

/**
 * A server that has named a term, to candidates or in an answer, names no older one afterwards, and
 * says yes only to leaders and candidates of its own term; it adopts a newer one first. A leader
 * that gets a yes from a newer term believes that nobody has replaced it, and its reads are stale.
 * A follower that stays in an older term could still accept the leader before. A restart changes
 * nothing, except on a disk that was put back to an older state: then the term on that disk counts.
 */
export const termsAreNeverTakenBack: Invariant = {
  name: 'terms-are-never-taken-back',
  source:
    'Raft paper, §5.1 ("if a server receives a request with a stale term number, it rejects the ' +
    'request"), Figure 2, receivers of AppendEntries, RequestVote and InstallSnapshot, 1',
  watch(_facts, violated) {
    const named = new Map<string, number>();
    const note = ({ id }: NodeView, kind: string, term: number): void => {
      const before = named.get(id) ?? 0;
      if (term > before) named.set(id, term);
      else if (term < before) violated(`${id} sends ${kind} of term ${term} after term ${before}`);
    };
    return {
      started({ id, stableDisk }) {
        if (stableDisk.wasPutBack) named.set(id, stableDisk.durable.number('CurrentTerm'));
      },
      requestSent(node, request) {
        if (request.kind === 'RequestVoteRequest') note(node, request.kind, request.term);
      },
      replySent(node, request, reply) {
        if (reply.kind === 'RequestPreVoteResponse' || reply.kind === 'TimeoutNowResponse') return;
        note(node, reply.kind, reply.term);
        const saysYes = 'granted' in reply ? reply.granted : reply.success;
        if (!saysYes || !('term' in request)) return;
        const { kind, term } = request;
        if (reply.term === term) return;
        violated(`${node.id} says yes to ${kind} of term ${term} in term ${reply.term}`);
      },
    };
  },
};
