import type { Invariant } from '../../checker/invariant-checker.ts';

/** At most one leader in a term. */
export const electionSafety: Invariant = {
  name: 'election-safety',
  source:
    'Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", Figure 3; §5.2',
  watch(_facts, violated) {
    return {
      rivaled(node, term, leader) {
        violated(`${node.id} and ${leader} are both leaders of term ${term}`);
      },
    };
  },
};
