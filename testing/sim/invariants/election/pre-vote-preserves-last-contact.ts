import type { RPCRequest } from '../../../../raft/ports/messages.ts';
import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';

/** The tolerance when comparing times: a `Date` rounds down, or up before 1970. */
const ROUNDING_MS = 2;

/**
 * A server's last contact advances when it hears from a leader, grants a vote or steps down. A
 * pre-vote must not advance it, or servers that cannot win would keep others from campaigning.
 */
export const preVotePreservesLastContact: Invariant = {
  name: 'pre-vote-preserves-last-contact',
  source: "Ongaro's thesis, §9.6 (a pre-vote does not change the receiver's state)",
  watch(facts, violated) {
    const heardAtMs = new Map<string, number>();
    /** Each leader's last contact from before it was elected. */
    const leading = new Map<string, number>();
    /** Entries without a response. A follower that holds them for space still reads their header. */
    const pending = new Map<string, Set<RPCRequest>>();
    /** Lets each of those requests explain one contact. */
    const takePending = (id: string): boolean => {
      const [oldest] = pending.get(id) ?? [];
      return oldest !== undefined && (pending.get(id)?.delete(oldest) ?? false);
    };
    return {
      requestArrived({ id }, request) {
        if (request.kind !== 'AppendEntriesRequest' || !request.entries?.length) return;
        pending.getOrInsertComputed(id, () => new Set()).add(request);
      },
      errorSent: ({ id }, request) => void pending.get(id)?.delete(request),
      started({ id }) {
        pending.delete(id);
        heardAtMs.delete(id);
        leading.delete(id);
      },
      // Requests blocked on a write, including those from non-members, get their replies in one
      // event.
      writeSynced: ({ id }) => void heardAtMs.delete(id),
      stepped(node) {
        const { id, raft } = node;
        if (raft === null) return;
        const heardMs = node.lastContactMs ?? 0;
        if (raft.state() === RaftState.Leader) leading.set(id, heardMs);
        // A leader reports its new state immediately, but updates its last contact only on stepping
        // down.
        else if (heardMs > (leading.get(id) ?? 0) + ROUNDING_MS) leading.delete(id);
        // Non-members may also have made contact, so check only what a pre-vote changes within its
        // own event.
        heardAtMs.set(id, heardMs);
      },
      replySent(node, request, { kind }) {
        const { id, raft } = node;
        pending.get(id)?.delete(request);
        const heardBeforeMs = heardAtMs.get(id);
        if (raft === null || heardBeforeMs === undefined || leading.has(id)) return;
        const heardMs = node.lastContactMs ?? 0;
        // The checker sees no replies to a foreign leader, whose request may share this event.
        const leader = raft.leader();
        const hasForeignLeader = leader !== '' && facts.nodes.every((n) => n.address !== leader);
        if (kind !== 'RequestPreVoteResponse' || hasForeignLeader) heardAtMs.set(id, heardMs);
        // An older timestamp comes from a leader's request that received no reply.
        else if (heardMs > heardBeforeMs + ROUNDING_MS && heardMs > facts.nowMs - ROUNDING_MS) {
          if (takePending(id)) heardAtMs.set(id, heardMs);
          else violated(`${id} counted a pre-vote at ${heardMs.toFixed(1)} ms as leader contact`);
        }
      },
    };
  },
};
