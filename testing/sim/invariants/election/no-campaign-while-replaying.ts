import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { endOf } from '../../checker/reference-rules.ts';

/**
 * A server that was removed and emptied does not campaign until its log extends past the entries
 * that were committed when it came back. Any configuration among those entries that lists it as a
 * voter refers to its former self, whose votes and entries are gone.
 */
export const noCampaignWhileReplaying: Invariant = {
  name: 'no-campaign-while-replaying',
  source: "Ongaro's thesis, §3.8 (a server that loses its state must rejoin as a new server)",
  watch(facts, violated) {
    const check = (node: NodeView): void => {
      const lastIndex = endOf(node.disk.issued).index;
      const historyEnd = facts.historyEndOf(node);
      if (historyEnd === undefined || lastIndex > historyEnd) return;
      violated(
        `${node.id} campaigns with a log that ends at ${lastIndex}, ` +
          `but it had been removed by index ${historyEnd}, when it started empty`,
      );
    };
    return {
      requestSent(node, { kind }) {
        if (kind === 'RequestVoteRequest' || kind === 'RequestPreVoteRequest') check(node);
      },
      // A sole voter wins without sending a request.
      elected: check,
    };
  },
};
