import type { ServerID } from '../../../../raft/configuration.ts';
import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { EntryFact } from '../../checker/log-facts.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { decidesAlone } from '../../checker/sole-voter.ts';
import type { SimDisk } from '../../disk/disk.ts';

/** True when the entry is durable on the disk, or a durable snapshot covers it. */
function holds({ durable }: SimDisk, { index, term }: EntryFact): boolean {
  return durable.snapshotIndex >= index || durable.termAt(index) === term;
}

/**
 * An entry is durable on a quorum when it is committed, and a leader advances its commit index only
 * to an entry from its own term. A sole voter is the quorum up to the entry that adds a second voter.
 */
export const committedOnQuorum: Invariant = {
  name: 'committed-on-quorum',
  source: 'Raft paper, §5.3, §5.4.2, Figure 2 "Leaders"; Ongaro\'s thesis, §10.2.1',
  watch(facts, violated) {
    let newest: { readonly node: NodeView; readonly entry: EntryFact } | null = null;
    return {
      committed(node, _index, entry) {
        newest = { node, entry };
      },
      stepped() {
        if (newest === null) return;
        const { node, entry } = newest;
        newest = null;
        const { index, term } = entry;
        // A disk may be replaced while its reply is in flight.
        const isHeldBy = (id: ServerID): boolean =>
          facts.disksOf(id).some((disk) => holds(disk, entry));
        const report = (): void =>
          violated(`${node.id} commits ${index} of term ${term}, which is not on a quorum's disks`);
        const isSoleVoter = holds(node.disk, entry) && decidesAlone(facts, node, index);
        if (!isSoleVoter) facts.requireMajority(node, isHeldBy, report);
        const { raft } = node;
        if (raft?.state() === RaftState.Leader && raft.currentTerm() > term) {
          violated(`${node.id} commits up to ${index}, an entry of the older term ${term}`);
        }
      },
    };
  },
};
