import { LogType } from '../../../../raft/ports/log.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { reachedByMajority } from '../../checker/plain-rules.ts';

/**
 * A leader commits what a majority has acknowledged to it, in its own term. What a server had
 * acknowledged to an earlier leader counts for nothing, even where its disk still has it. The
 * majority is one of the newest configuration in the leader's log, committed or not.
 */
export const committedByAnswers: Invariant = {
  name: 'committed-by-answers',
  source:
    'Raft paper, Figure 2, "Leaders" (matchIndex begins at 0 after an election); §5.3; §6 ("a ' +
    'server always uses the latest configuration in its log")',
  watch(facts, violated) {
    let newest: { readonly node: NodeView; readonly index: number } | null = null;
    /** What the old voters had acknowledged when a node last wrote a configuration. */
    const counted = new Map<NodeView, { readonly term: number; readonly index: number }>();
    const heldBy = (leader: NodeView, term: number, id: string): number => {
      if (id !== leader.id) return facts.answers.of(term, id).heldUpTo;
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
        const index = reachedByMajority(old.configuration, (id) => heldBy(node, term, id));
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
        // The leader counts an answer, writes a configuration, and only then shows the commit.
        const before = counted.get(node);
        if (before?.term === term && index <= before.index) return;
        const holds = (id: string): boolean => heldBy(node, term, id) >= index;
        const complain = (): void =>
          violated(
            `${node.id} commits ${index} in term ${term}, which no majority acknowledged to it`,
          );
        facts.requireMajority(node, holds, complain, facts.configurationsOf(node, 1));
      },
    };
  },
};
