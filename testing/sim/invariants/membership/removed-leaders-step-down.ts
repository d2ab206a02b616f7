import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import { isVoter } from '../../checker/plain-rules.ts';

/** How often leaders are looked at. */
const LOOK_EVERY_MS = 50;

/**
 * A leader without a vote leads until that configuration is committed, and not longer. It has an
 * election timeout to notice: by then, followers of a silent leader would elect another one.
 */
export const removedLeadersStepDown: Invariant = {
  name: 'removed-leaders-step-down',
  source: "Ongaro's thesis, §4.2.2 (a leader that is removed steps down once C-new is committed)",
  watch(facts, violated) {
    /** Since when each leader leads without a vote. */
    const sinceMs = new Map<string, number>();
    const lookedMs = new Map<string, number>();
    return {
      started: ({ id }) => void sinceMs.delete(id),
      stepped(node) {
        const { id, raft, resumedMs, profile } = node;
        if (facts.nowMs - (lookedMs.get(id) ?? -LOOK_EVERY_MS) < LOOK_EVERY_MS) return;
        lookedMs.set(id, facts.nowMs);
        if (raft?.state() !== RaftState.Leader || facts.awaitsItsState(node)) {
          sinceMs.delete(id);
          return;
        }
        const [latest] = facts.configurationsOf(node);
        const isSettled = latest !== undefined && latest.index <= raft.commitIndex();
        if (!isSettled || isVoter(latest.configuration, id)) {
          sinceMs.delete(id);
          return;
        }
        const fromMs = Math.max(sinceMs.get(id) ?? facts.nowMs, resumedMs);
        sinceMs.set(id, fromMs);
        if (facts.nowMs - fromMs <= profile.electionTimeoutMs) return;
        violated(`${id} still leads; entry ${latest.index} has taken its vote`);
      },
    };
  },
};
