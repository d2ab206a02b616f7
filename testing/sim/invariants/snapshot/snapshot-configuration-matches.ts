import type { SnapshotMeta } from '../../../../raft/ports/snapshot.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { describeServers } from '../../checker/reference-rules.ts';

interface Written {
  readonly node: NodeView;
  readonly meta: SnapshotMeta;
}

/**
 * A snapshot contains the configuration that was committed at its index: not a later one, and not
 * one that was never committed. A node that starts from it uses that configuration.
 */
export const snapshotConfigurationMatches: Invariant = {
  name: 'snapshot-configuration-matches',
  source: 'Raft paper, §7 ("the latest configuration in the log as of last included index")',
  watch(facts, violated) {
    /** Snapshots awaiting a check. Commits are observed only at the end of an event. */
    let waiting: Written[] = [];
    const check = ({ node, meta }: Written): void => {
      // An interrupted restore is not part of the history that a later leader commits.
      const isRestore = facts.restoreIndexes.has(meta.index);
      if (isRestore && facts.committedAt(meta.index)?.term !== meta.term) {
        facts.exemptions.add('interrupted-restore');
        return;
      }
      const expected = facts.committedConfiguration(meta.index);
      if (expected === undefined) return;
      const found = describeServers(meta.configuration);
      const right = describeServers(expected);
      if (found === right) return;
      violated(
        `${node.id} has a snapshot at ${meta.index} with members ${found}; expected ${right}`,
      );
    };
    return {
      // A recovery replaces the configuration at the last index.
      recovering() {
        waiting = [];
      },
      writeSynced(node, write) {
        if (write.kind === 'snapshot') waiting.push({ node, meta: write.snapshot.meta });
      },
      stepped() {
        if (waiting.length === 0) return;
        const known = waiting.filter(({ meta }) => meta.index <= facts.committedUpTo);
        waiting = waiting.filter(({ meta }) => meta.index > facts.committedUpTo);
        known.forEach(check);
      },
    };
  },
};
