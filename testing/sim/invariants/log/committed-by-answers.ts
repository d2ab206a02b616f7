import { LogType } from '../../../../raft/ports/log.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';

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
    /** The node that wrote a configuration in this event, and may have committed before that. */
    let changing: NodeView | null = null;
    return {
      writeIssued(node, write) {
        if (write.kind !== 'store' && write.kind !== 'replace') return;
        if (write.logs.some(({ type }) => type === LogType.LogConfiguration)) changing = node;
      },
      committed(node, index) {
        newest = { node, index };
      },
      stepped(node) {
        const isChanging = changing === node;
        changing = null;
        if (newest === null) return;
        const { node: leader, index } = newest;
        newest = null;
        if (leader !== node) return;
        const { durable } = node.disk;
        const term = facts.committedIn(index);
        const holds = (id: string): boolean =>
          id === node.id
            ? Math.max(durable.lastIndex, durable.snapshotIndex) >= index
            : facts.answers.of(term, id).heldUpTo >= index;
        const complain = (): void =>
          violated(
            `${node.id} commits ${index} in term ${term}, which no majority acknowledged to it`,
          );
        const written = facts.configurationsOf(node).slice(0, isChanging ? 2 : 1);
        facts.requireMajority(node, holds, complain, written);
      },
    };
  },
};
