import type { Invariant } from '../../checker/invariant-checker.ts';

/**
 * Every elected leader has all entries that were committed in earlier terms. A late leader is
 * compared only with terms before its own. By log matching, checking the newest entry is enough.
 */
export const leaderCompleteness: Invariant = {
  name: 'leader-completeness',
  source: 'Raft paper, Figure 3; §5.4',
  watch(facts, violated) {
    return {
      elected(node, term) {
        const index = facts.committedBefore(term);
        const committed = facts.committedAt(index);
        const { issued } = node.disk;
        if (committed === undefined || issued.snapshotIndex >= index) return;
        const termAt = issued.termAt(index);
        if (termAt !== committed.term) {
          const has = termAt === undefined ? 'nothing' : `term ${termAt}`;
          violated(
            `${node.id} is elected in term ${term} and has ${has} at ${index}, ` +
              `where term ${committed.term} is committed`,
          );
        }
      },
    };
  },
};
