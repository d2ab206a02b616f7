import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';

/** A transfer that a leader has started. */
interface Told {
  readonly term: number;
  /** The target had everything up to this index when it was told to take over. */
  readonly upTo: number;
}

/**
 * A leader that has told a server to take over appends nothing until the transfer has ended: the
 * server would lack it, and lose its election.
 */
export const noWritesDuringATransfer: Invariant = {
  name: 'no-writes-during-a-transfer',
  source: "Ongaro's thesis, §3.10 (the prior leader stops accepting new client requests)",
  watch(facts, violated) {
    const open = new Map<NodeView, number>();
    const told = new Map<NodeView, Told>();
    /** An entry that is too late, unless the end of the transfer is told in the same step. */
    const late = new Map<NodeView, number>();
    const end = (node: NodeView): void => {
      open.delete(node);
      told.delete(node);
      late.delete(node);
    };
    return {
      started: end,
      asked({ kind, number, node }) {
        // A second transfer is refused while there is one.
        if (kind.startsWith('transfer') && !open.has(node)) open.set(node, number);
      },
      answered({ number, node }) {
        if (open.get(node) === number) end(node);
      },
      requestSent(node, { kind }, to) {
        if (kind !== 'TimeoutNowRequest' || to === undefined || !open.has(node)) return;
        const term = node.raft?.currentTerm() ?? 0;
        told.set(node, { term, upTo: facts.answers.of(term, to.id).heldUpTo });
      },
      writeIssued(node, write) {
        const { term, upTo } = told.get(node) ?? { term: 0, upTo: 0 };
        if (term === 0 || (write.kind !== 'store' && write.kind !== 'replace')) return;
        const entry = write.logs.find((log) => log.term === term && log.index > upTo);
        if (entry !== undefined) late.set(node, entry.index);
      },
      stepped(node) {
        const index = late.get(node);
        if (index === undefined) return;
        violated(`${node.id} writes entry ${index}; it has told a server to take over`);
      },
    };
  },
};
