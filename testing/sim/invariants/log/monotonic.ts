import type { Invariant } from '../../checker/invariant-checker.ts';

interface Marks {
  readonly term: number;
  readonly commit: number;
  readonly applied: number;
  /** The terms of the entries or snapshots at these indexes. */
  readonly commitTerm: number | undefined;
  readonly appliedTerm: number | undefined;
}

const NOTHING: Marks = {
  term: 0,
  commit: 0,
  applied: 0,
  commitTerm: undefined,
  appliedTerm: undefined,
};

/**
 * Within one incarnation, a node's term, commit index and applied index never decrease, and its
 * last index is never below its applied index. The persisted term never decreases at all.
 */
export const monotonic: Invariant = {
  name: 'monotonic',
  source: 'Raft paper, Figure 2 (currentTerm, commitIndex, lastApplied "increases monotonically")',
  watch(facts, violated) {
    const marks = new Map<string, Marks>();
    // A user restore is applied, and sent to others, before a quorum has it: the next leader may
    // replace it. Its snapshot ends with an index that it skipped, so no log had an entry there.
    const isReplaced = (index: number, term: number | undefined): boolean =>
      term !== undefined &&
      facts.entry(index, term) === undefined &&
      facts.committedAt(index)?.term !== term;
    const isLost = (index: number, term: number | undefined): boolean => {
      if (index <= facts.committedUpTo && !isReplaced(index, term)) return true;
      facts.exemptions.add('interrupted-restore');
      return false;
    };
    return {
      started(node) {
        marks.delete(node.id);
      },
      stepped({ id, raft, disk }) {
        if (raft === null) return;
        const before = marks.get(id) ?? NOTHING;
        const term = raft.currentTerm();
        const commit = raft.commitIndex();
        const applied = raft.appliedIndex();
        if (term === before.term && commit === before.commit && applied === before.applied) return;
        const commitTerm = disk.issued.termAt(commit);
        marks.set(id, {
          term,
          commit,
          applied,
          commitTerm,
          appliedTerm: disk.issued.termAt(applied),
        });
        const last = raft.lastIndex();
        if (last < applied)
          violated(`${id} reported last index ${last} below applied index ${applied}`);
        if (term < before.term) violated(`${id} goes back from term ${before.term} to ${term}`);
        if (commit < before.commit && isLost(before.commit, before.commitTerm)) {
          violated(`${id} goes back from commit index ${before.commit} to ${commit}`);
        }
        const restored = Math.max(commit, disk.issued.snapshotIndex);
        if (applied < before.applied && isLost(before.applied, before.appliedTerm)) {
          violated(`${id} goes back from applied index ${before.applied} to ${applied}`);
        }
        if (applied > restored)
          violated(`${id} applied ${applied}, beyond its commit index ${commit}`);
      },
      writeSynced(node, write) {
        if (write.kind !== 'keys') return;
        const term = write.writes.get('CurrentTerm');
        const before = node.stableDisk.durable.number('CurrentTerm');
        if (typeof term === 'number' && term < before) {
          violated(`${node.id} saves term ${term} over term ${before}`);
        }
      },
    };
  },
};
