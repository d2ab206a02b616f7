import type { Invariant } from '../../checker/invariant-checker.ts';

/** A leader has the votes of a majority: given in its term, to it, each by a server that counts. */
export const electedByMajority: Invariant = {
  name: 'elected-by-majority',
  source: 'Raft paper, §5.2; Figure 2, "Candidates"',
  watch(facts, violated) {
    return {
      elected(node, term) {
        const { id, stableDisk } = node;
        const hasVoted = (voter: string): boolean =>
          voter === id
            ? stableDisk.durable.number('LastVoteTerm') === term
            : facts.answers.hasVoted(term, voter, id);
        facts.requireMajority(node, hasVoted, () =>
          violated(`${id} leads in term ${term} without the votes of a majority`),
        );
      },
    };
  },
};
