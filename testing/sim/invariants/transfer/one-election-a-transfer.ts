import type { Invariant } from '../../checker/invariant-checker.ts';

/**
 * A server that is told to take over asks for votes once in the name of the leader. When it is not
 * elected, it asks for pre-votes as any other: the leader may go on, and must not be deposed.
 */
export const oneElectionATransfer: Invariant = {
  name: 'one-election-a-transfer',
  source: "Ongaro's thesis, §3.10 (the prior leader resumes) and §9.6",
  watch(_facts, violated) {
    /** How often each server was told to take over, and has not asked for votes since. */
    const orders = new Map<string, number>();
    /** The newest term in which each server asked in the name of a leader. */
    const terms = new Map<string, number>();
    return {
      started: ({ id }) => void orders.delete(id),
      replySent({ id }, { kind }) {
        if (kind === 'TimeoutNowRequest') orders.set(id, (orders.get(id) ?? 0) + 1);
      },
      requestSent({ id }, request) {
        if (request.kind !== 'RequestVoteRequest' || !request.leadershipTransfer) return;
        // One request goes to each voter.
        if (request.term <= (terms.get(id) ?? 0)) return;
        terms.set(id, request.term);
        const left = orders.get(id) ?? 0;
        orders.set(id, left - 1);
        if (left > 0) return;
        violated(`${id} asks for votes in term ${request.term} as if it were to take over again`);
      },
    };
  },
};
