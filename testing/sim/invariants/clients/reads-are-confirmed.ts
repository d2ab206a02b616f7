import type { Facts } from '../../checker/facts.ts';
import type { Invariant, Question } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';

/** The calls that a leader answers only after a quorum has confirmed its leadership. */
const CONFIRMED: ReadonlySet<string> = new Set(['read', 'verify']);

/** When a node was asked, and in which term it was. */
interface OpenRead {
  readonly atMs: number;
  readonly term: number;
}

/** The first term from `from` on that a node has led; `undefined` when there was none. */
function nextTermLed(facts: Facts, { id }: NodeView, from: number): number | undefined {
  for (let term = from; term <= facts.newestTermLed; term += 1) {
    if (facts.leaderOf(term) === id) return term;
  }
  return undefined;
}

/**
 * A leader answers a linear read when a majority has answered it, in the term in which it was
 * asked, a request that it sent after the question. An answer to an older request shows only that
 * it led before. The read may then wait for the state machine, and is answered in a later term.
 */
export const readsAreConfirmed: Invariant = {
  name: 'reads-are-confirmed',
  source: "Raft paper, §8; Ongaro's thesis, §6.4, step 3",
  watch(facts, violated) {
    const open = new Map<Question, OpenRead>();
    return {
      asked(question) {
        if (!CONFIRMED.has(question.kind)) return;
        const term = question.node.raft?.currentTerm() ?? 0;
        open.set(question, { atMs: facts.nowMs, term });
      },
      answered(question, answer) {
        const asked = open.get(question);
        open.delete(question);
        if (asked === undefined || !answer.startsWith('ok')) return;
        const { node, kind } = question;
        const term = nextTermLed(facts, node, asked.term);
        const confirms = (id: string): boolean =>
          id === node.id ||
          (term !== undefined && facts.answers.of(term, id).confirmedMs >= asked.atMs);
        const inTerm = term ?? asked.term;
        facts.requireMajority(node, confirms, () =>
          violated(`${node.id} answers a ${kind} that no majority has confirmed in term ${inTerm}`),
        );
      },
    };
  },
};
