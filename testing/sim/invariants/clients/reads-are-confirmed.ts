import type { Facts } from '../../checker/facts.ts';
import type { ClientCall, Invariant } from '../../checker/invariant-checker.ts';
import type { ConfigurationFact } from '../../checker/log-facts.ts';
import type { NodeView } from '../../checker/node-view.ts';

/** Calls that succeed only after a quorum has confirmed the node's leadership. */
const CONFIRMED: ReadonlySet<string> = new Set(['read', 'verify']);

/** The time, and the node's term and configuration, when a call started. */
interface OpenRead {
  readonly atMs: number;
  readonly term: number;
  readonly configurations: readonly ConfigurationFact[];
}

/** Returns the first term at or after `from` in which the node was leader, if any. */
function nextTermLed(facts: Facts, { id }: NodeView, from: number): number | undefined {
  for (let term = from; term <= facts.newestTermLed; term += 1) {
    if (facts.leaderOf(term) === id) return term;
  }
  return undefined;
}

/**
 * A leader serves a linearizable read only after a quorum acknowledges a request sent after the
 * read started, in the read's term. Replies to earlier requests prove only past leadership. The
 * read may then wait for the FSM and complete in a later term or configuration.
 */
export const readsAreConfirmed: Invariant = {
  name: 'reads-are-confirmed',
  source: "Raft paper, §8; Ongaro's thesis, §6.4, step 3",
  watch(facts, violated) {
    const open = new Map<ClientCall, OpenRead>();
    return {
      asked(call) {
        if (!CONFIRMED.has(call.kind)) return;
        const term = call.node.raft?.currentTerm() ?? 0;
        const configurations = facts.configurationsOf(call.node, 1);
        open.set(call, { atMs: facts.nowMs, term, configurations });
      },
      completed(call, result) {
        const asked = open.get(call);
        open.delete(call);
        if (asked === undefined || !result.startsWith('ok')) return;
        const { node, kind } = call;
        const term = nextTermLed(facts, node, asked.term);
        const confirms = (id: string): boolean =>
          id === node.id ||
          (term !== undefined && facts.replies.of(term, id).confirmedMs >= asked.atMs);
        const inTerm = term ?? asked.term;
        const report = (): void =>
          violated(`${node.id} completed a ${kind} without quorum confirmation in term ${inTerm}`);
        const configurations = [...asked.configurations, ...facts.configurationsOf(node)];
        facts.requireMajority(node, confirms, report, configurations);
      },
    };
  },
};
