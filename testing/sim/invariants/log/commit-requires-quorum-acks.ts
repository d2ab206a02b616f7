import { LogType } from '../../../../raft/ports/log.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { hasMajority, reachedByMajority } from '../../checker/reference-rules.ts';
import { decidesAlone } from '../../checker/sole-voter.ts';

/**
 * A leader commits only entries that a majority acknowledged in its own term. Acknowledgments to
 * earlier leaders do not count, even if the entries are still on disk. The majority is defined by
 * the latest configuration in the leader's log, committed or not. The one exception is a sole
 * voter, which needs only its own durable copy up to the entry that adds a second voter.
 */
export const commitRequiresQuorumAcks: Invariant = {
  name: 'commit-requires-quorum-acks',
  source:
    'Raft paper, Figure 2, "Leaders" (matchIndex begins at 0 after an election); §5.3; §6 ("a ' +
    'server always uses the latest configuration in its log")',
  watch(facts, violated) {
    let newest: { readonly node: NodeView; readonly index: number } | null = null;
    /** The index that the old quorum had acknowledged when each node last wrote a configuration. */
    const counted = new Map<NodeView, { readonly term: number; readonly index: number }>();
    const matchIndexOf = (leader: NodeView, term: number, id: string): number => {
      if (id !== leader.id) return facts.replies.of(term, id).matchIndex;
      return Math.max(leader.disk.durable.lastIndex, leader.disk.durable.snapshotIndex);
    };
    return {
      writeIssued(node, write) {
        if (write.kind !== 'store' && write.kind !== 'replace') return;
        const entry = write.logs.findLast(({ type }) => type === LogType.LogConfiguration);
        if (entry === undefined) return;
        const { term } = entry;
        const old = facts.configurationsOf(node).find(({ index }) => index < entry.index);
        if (old === undefined) return;
        const index = reachedByMajority(old.configuration, (id) => matchIndexOf(node, term, id));
        counted.set(node, { term, index });
      },
      committed(node, index) {
        newest = { node, index };
      },
      stepped(node) {
        if (newest === null) return;
        const { node: leader, index } = newest;
        newest = null;
        if (leader !== node) return;
        const term = facts.committedIn(index);
        // The leader may count a reply and write a configuration before publishing the commit.
        const before = counted.get(node);
        if (before?.term === term && index <= before.index) return;
        const holds = (id: string): boolean => matchIndexOf(node, term, id) >= index;
        const report = (): void =>
          violated(
            `${node.id} commits ${index} in term ${term}, which no majority acknowledged to it`,
          );
        const latest = facts.configurationsOf(node, 1);
        const hasQuorum = latest.some(({ configuration }) => hasMajority(configuration, holds));
        if (hasQuorum || (holds(node.id) && decidesAlone(facts, node, index))) return;
        facts.requireMajority(node, holds, report, latest);
      },
    };
  },
};
