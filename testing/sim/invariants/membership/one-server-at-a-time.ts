import type { Configuration } from '../../../../raft/configuration.ts';
import { decodeConfiguration } from '../../../../raft/configuration-codec.ts';
import { type Log, LogType } from '../../../../raft/ports/log.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { isVoter, voterIDs } from '../../checker/plain-rules.ts';

/** How many servers have a vote in one of the two configurations only. */
function votersThatDiffer(one: Configuration, other: Configuration): number {
  const left = voterIDs(one).filter((id) => !isVoter(other, id));
  return left.length + voterIDs(other).filter((id) => !isVoter(one, id)).length;
}

/**
 * A change of the membership gives a vote to one server, or takes it from one: so any majority
 * before it and any majority after it share a server. A leader makes one only after a majority has
 * acknowledged an entry of its own term, else a change of an earlier leader may come back.
 */
export const oneServerAtATime: Invariant = {
  name: 'one-server-at-a-time',
  source: "Ongaro's thesis, §4.1, and its correction of July 2015",
  watch(facts, violated) {
    /** The first entry of each term. */
    const first = new Map<number, number>();
    const judge = (node: NodeView, { index, term, data }: Log): void => {
      const before = data === null ? undefined : facts.configurationBefore(index, term);
      if (before === undefined || data === null) return;
      const count = votersThatDiffer(before, decodeConfiguration(data));
      if (count > 1) violated(`${node.id} changes the votes of ${count} servers at ${index}`);
      if (facts.leaderOf(term) !== node.id) return;
      const from = first.get(term) ?? index;
      const holds = (id: string): boolean =>
        id === node.id || facts.answers.of(term, id).heldUpTo >= from;
      const complain = (): void =>
        violated(`${node.id} changes the members at ${index} before it has committed in ${term}`);
      if (from < index) facts.requireMajority(node, holds, complain);
      else complain();
    };
    return {
      writeIssued(node, write) {
        if (write.kind !== 'store' && write.kind !== 'replace') return;
        for (const log of write.logs) {
          if (!first.has(log.term)) first.set(log.term, log.index);
          if (log.type === LogType.LogConfiguration) judge(node, log);
        }
      },
    };
  },
};
