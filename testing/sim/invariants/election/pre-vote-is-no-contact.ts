import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';

/** Two reports of one time differ by up to this: a `Date` rounds down, but up before 1970. */
const ROUNDING_MS = 2;

/**
 * Silence ends when a leader is heard, when a vote is given, and with an own leadership. A pre-vote
 * request does not end it: otherwise servers that cannot win would keep others from campaigning.
 */
export const preVoteIsNoContact: Invariant = {
  name: 'pre-vote-is-no-contact',
  source: "Ongaro's thesis, §9.6 (a pre-vote changes nothing at the servers that are asked)",
  watch(facts, violated) {
    const heardAtMs = new Map<string, number>();
    /** The last contact of each leader from before its leadership. */
    const leading = new Map<string, number>();
    return {
      started({ id }) {
        heardAtMs.delete(id);
        leading.delete(id);
      },
      // The requests that have waited for a write are answered in one event, a stranger's too.
      writeSynced: ({ id }) => void heardAtMs.delete(id),
      stepped(node) {
        const { id, raft } = node;
        if (raft === null) return;
        const heardMs = node.heardAtMs ?? 0;
        if (raft.state() === RaftState.Leader) leading.set(id, heardMs);
        // A leader says at once that it has given up. The contact comes when it steps down.
        else if (heardMs > (leading.get(id) ?? 0) + ROUNDING_MS) leading.delete(id);
        // Non-members may have contacted it, too: a pre-vote is judged by what it changes within
        // its own event.
        heardAtMs.set(id, heardMs);
      },
      replySent(node, _request, { kind }) {
        const { id, raft } = node;
        const heardBeforeMs = heardAtMs.get(id);
        if (raft === null || heardBeforeMs === undefined || leading.has(id)) return;
        const heardMs = node.heardAtMs ?? 0;
        if (kind !== 'RequestPreVoteResponse') heardAtMs.set(id, heardMs);
        // A contact of some time ago is that of a leader whose request nobody answered.
        else if (heardMs > heardBeforeMs + ROUNDING_MS && heardMs > facts.nowMs - ROUNDING_MS) {
          violated(`${id} takes a pre-vote at ${heardMs.toFixed(1)} ms for a word of its leader`);
        }
      },
    };
  },
};
