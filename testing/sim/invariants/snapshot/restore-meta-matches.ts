import { LogType } from '../../../../raft/ports/log.ts';
import type { Facts } from '../../checker/facts.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { LogEnd } from '../../checker/reference-rules.ts';

/** True if the log that ends at `end` has a command after `index`. */
function hasCommandAfter(facts: Facts, index: number, end: LogEnd): boolean {
  let term: number | undefined = end.term;
  for (let at = end.index; at > index && term !== undefined; at -= 1) {
    const entry = facts.entry(at, term);
    if (entry?.type === LogType.LogCommand) return true;
    term = entry?.prevTerm;
  }
  return false;
}

/**
 * `FSM.restore` is told the index and term of the snapshot that it reads. They identify an entry,
 * and the snapshot contains exactly the commands up to that entry. A user restore has no entry, and
 * takes the term of its leader.
 */
export const restoreMetaMatches: Invariant = {
  name: 'restore-meta-matches',
  source: 'Raft paper, §7 (last included index and term); the docstring of RestoreReader',
  watch(facts, violated) {
    const offered = new Set<number>();
    return {
      offered: ({ index }) => void offered.add(index),
      positioned({ id }, { index }, meta) {
        const what = `${id} restored the state of index ${index}`;
        if (meta === undefined) return violated(`${what} from a reader without meta`);
        const isEntry = facts.entry(meta.index, meta.term) !== undefined;
        const isUserRestore = offered.has(index) && facts.leaderOf(meta.term) !== undefined;
        const isMatch = isUserRestore || (isEntry && !hasCommandAfter(facts, index, meta));
        if (isMatch && meta.index >= index) return;
        violated(`${what}, but its reader has index ${meta.index} and term ${meta.term}`);
      },
    };
  },
};
