import type { Invariant } from '../../checker/invariant-checker.ts';
import { IN_SNAPSHOT } from '../../checker/log-facts.ts';

/**
 * The index and the term of a snapshot are those of one committed entry. Votes and the
 * AppendEntries consistency check use them once the log is compacted.
 */
export const snapshotTermMatches: Invariant = {
  name: 'snapshot-term-matches',
  source: 'Raft paper, Figure 13 (lastIncludedTerm: term of lastIncludedIndex)',
  watch(facts, violated) {
    return {
      writeSynced({ id }, write) {
        if (write.kind !== 'snapshot') return;
        const { index, term } = write.snapshot.meta;
        const entry = facts.committedAt(index);
        if (entry === undefined || entry.hash === IN_SNAPSHOT) return;
        if (entry.term === term) return;
        if (facts.restoreIndexes.has(index)) {
          facts.exemptions.add('interrupted-restore');
          return;
        }
        violated(
          `${id} has a snapshot at index ${index} with term ${term}, expected ${entry.term}`,
        );
      },
    };
  },
};
