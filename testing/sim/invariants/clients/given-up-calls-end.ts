import type { Invariant, Question } from '../../checker/invariant-checker.ts';

/** A call whose signal is aborted ends at once, however often the signal was used before. */
export const givenUpCallsEnd: Invariant = {
  name: 'given-up-calls-end',
  source: 'docs/limits.md (what ends a call: its timeout or its signal)',
  watch(_facts, violated) {
    const givenUp = new Set<Question>();
    return {
      gaveUp: (question) => void givenUp.add(question),
      answered: (question) => void givenUp.delete(question),
      stepped(node) {
        if (givenUp.size === 0) return;
        for (const question of givenUp) {
          if (question.node !== node) continue;
          const { kind, number } = question;
          violated(`${kind} number ${number} still waits at ${node.id}; its caller has given up`);
        }
      },
    };
  },
};
