import type { ServerID } from '../../../../raft/configuration.ts';
import type { Facts } from '../../checker/facts.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';

/** True when the server has all up to this index on its disk, in a log or in a snapshot. */
function holds(facts: Facts, id: ServerID, index: number): boolean {
  const { lastIndex = 0, snapshotIndex = 0 } = facts.node(id)?.disk.durable ?? {};
  return Math.max(lastIndex, snapshotIndex) >= index;
}

/**
 * A linear read sees every write that was acknowledged, and every state that another such read
 * returned, before it began. It sees nothing that only a minority has: that may be lost again.
 */
export const linearReads: Invariant = {
  name: 'linear-reads',
  source: 'Raft paper, §8; thesis, §6.4; Herlihy and Wing, "Linearizability", 1990',
  watch(facts, violated) {
    /** Read, and not yet compared with what is committed: the commit may be told after it. */
    const fresh: { readonly node: NodeView; readonly index: number }[] = [];
    return {
      read(node, floor, { index }) {
        if (index < floor) {
          violated(`${node.id} reads the state of ${index}; ${floor} was known before`);
        }
        fresh.push({ node, index });
      },
      stepped() {
        if (fresh.length === 0) return;
        for (const { node, index } of fresh.splice(0)) {
          if (index <= facts.committedUpTo) continue;
          const has = (id: ServerID): boolean => holds(facts, id, index);
          facts.requireMajority(node, has, () =>
            violated(`${node.id} reads the state of ${index}, which no majority has`),
          );
        }
      },
    };
  },
};
