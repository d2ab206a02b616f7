import type { Configuration } from '../../../../raft/configuration.ts';
import { decodeConfiguration } from '../../../../raft/configuration-codec.ts';
import { type Log, LogType } from '../../../../raft/ports/log.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { isVoter, voterIDs } from '../../checker/reference-rules.ts';

/** Counts the servers that are voters in exactly one of the two configurations. */
function votersThatDiffer(one: Configuration, other: Configuration): number {
  const left = voterIDs(one).filter((id) => !isVoter(other, id));
  return left.length + voterIDs(other).filter((id) => !isVoter(one, id)).length;
}

function describe({ servers }: Configuration): string {
  return JSON.stringify(servers.map(({ id, address, suffrage }) => [id, address, suffrage]));
}

function isSoleVoter(configuration: Configuration, node: NodeView): boolean {
  return voterIDs(configuration).every((id) => id === node.id);
}

/**
 * A membership change adds or removes at most one voter, so the old and new majorities overlap. A
 * leader starts a change only after a majority has acknowledged an entry from its own term;
 * otherwise an earlier leader's change could resurface.
 */
export const oneServerAtATime: Invariant = {
  name: 'one-server-at-a-time',
  source: "Ongaro's thesis, §4.1, and its correction of July 2015",
  watch(facts, violated) {
    /** The first entry of each term. */
    const first = new Map<number, number>();
    /** The terms whose leader has been the sole voter, and so has committed without any reply. */
    const ledAlone = new Set<number>();
    /** The index of each leader's latest change. A restart writes the last entry a second time. */
    const lastChange = new Map<number, number>();
    /** A restore leaves a gap in the log, so the preceding configuration may be in a snapshot. */
    const storedBefore = (node: NodeView, index: number, term: number) => {
      // A follower may receive the preceding configuration in the same write.
      if (facts.leaderOf(term) !== node.id) return undefined;
      return facts.configurationsOf(node).find((fact) => fact.index < index)?.configuration;
    };
    const check = (node: NodeView, { index, term, data }: Log): void => {
      const before = facts.configurationBefore(index, term) ?? storedBefore(node, index, term);
      if (before === undefined || data === null) return;
      const after = decodeConfiguration(data);
      // After a restore or a recovery, a leader repeats its configuration, which is not a change.
      const followsNoop = facts.entry(index - 1, term)?.type === LogType.LogNoop;
      if (followsNoop && describe(before) === describe(after)) return;
      const count = votersThatDiffer(before, after);
      if (count > 1) violated(`${node.id} changed ${count} voters at index ${index}`);
      if (facts.leaderOf(term) !== node.id || ledAlone.has(term)) return;
      if (index <= (lastChange.get(term) ?? 0)) return;
      lastChange.set(term, index);
      if (isSoleVoter(before, node)) ledAlone.add(term);
      const from = first.get(term) ?? index;
      const holds = (id: string): boolean =>
        id === node.id || facts.replies.of(term, id).matchIndex >= from;
      const report = (): void =>
        violated(
          `${node.id} changed membership at index ${index} before committing in term ${term}`,
        );
      if (from < index) facts.requireMajority(node, holds, report);
      else report();
    };
    return {
      writeIssued(node, write) {
        if (write.kind !== 'store' && write.kind !== 'replace') return;
        for (const log of write.logs) {
          if (!first.has(log.term)) first.set(log.term, log.index);
          if (log.type === LogType.LogConfiguration) check(node, log);
        }
      },
    };
  },
};
