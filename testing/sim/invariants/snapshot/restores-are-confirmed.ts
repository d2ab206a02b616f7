import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { hasMajority } from '../../checker/reference-rules.ts';

/** A timer may fire this late. */
const SLACK_MS = 25;

/** A user snapshot that a leader's FSM has restored, but that is not stored yet. */
interface Unstored {
  readonly index: number;
  readonly term: number;
  readonly restoredMs: number;
}

/**
 * After its FSM has restored a user snapshot, a leader stores it only if a majority still accepts
 * its leadership. Otherwise the leader stops within its grace period, so that a restart rolls it
 * back. A durable FSM changes only after the snapshot is stored, so it is not checked here.
 */
export const restoresAreConfirmed: Invariant = {
  name: 'restores-are-confirmed',
  source: 'Raft paper, Figure 3 (State Machine Safety)',
  watch(facts, violated) {
    const unstored = new Map<string, Unstored>();
    const isConfirmed = (node: NodeView, { term, restoredMs }: Unstored): boolean =>
      facts
        .configurationsOf(node)
        .some(({ configuration }) =>
          hasMajority(
            configuration,
            (id) => id === node.id || facts.replies.of(term, id).confirmedMs >= restoredMs,
          ),
        );
    return {
      started: ({ id }) => void unstored.delete(id),
      restored({ id, raft, disk }, { index }) {
        if (raft?.state() !== RaftState.Leader || index <= disk.issued.snapshotIndex) return;
        unstored.set(id, { index, term: raft.currentTerm(), restoredMs: facts.nowMs });
      },
      stepped(node) {
        const { id, raft, disk, profile } = node;
        const restore = unstored.get(id);
        if (restore === undefined) return;
        const waitedMs = facts.nowMs - Math.max(restore.restoredMs, node.resumedMs);
        const limitMs = Math.max(node.restoreGraceMs, profile.electionTimeoutMs) + SLACK_MS;
        if (isConfirmed(node, restore)) unstored.delete(id);
        else if (disk.issued.snapshotIndex >= restore.index) {
          violated(`${id} stored a user snapshot without confirming its quorum after the restore`);
        } else if (raft?.state() !== RaftState.Shutdown && waitedMs > limitMs) {
          violated(`${id} still runs with an unconfirmed restore after ${waitedMs.toFixed()} ms`);
        }
      },
    };
  },
};
