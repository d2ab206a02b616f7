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
 * back.
 *
 * Only a leader with a durable FSM, or with sinks that are not readable, may store the snapshot
 * first. A majority must then have accepted its leadership since the snapshot was offered, and
 * since its FSM last applied a command.
 */
export const restoresAreConfirmed: Invariant = {
  name: 'restores-are-confirmed',
  source: 'Raft paper, Figure 3 (State Machine Safety)',
  watch(facts, violated) {
    const unstored = new Map<string, Unstored>();
    /** When each user snapshot was offered, by index. */
    const offeredMs = new Map<number, number>();
    const appliedMs = new Map<string, number>();
    /** The index of each node's newest snapshot after its previous step. */
    const stored = new Map<string, number>();
    const isConfirmed = (node: NodeView, term: number, sinceMs: number): boolean =>
      facts
        .configurationsOf(node)
        .some(({ configuration }) =>
          hasMajority(
            configuration,
            (id) => id === node.id || facts.replies.of(term, id).confirmedMs >= sinceMs,
          ),
        );
    const checkStoredFirst = (node: NodeView): void => {
      const { id, raft } = node;
      const index = node.disk.issued.snapshotIndex;
      if (index === stored.get(id)) return;
      stored.set(id, index);
      if (raft?.state() !== RaftState.Leader || index <= raft.lastIndex()) return;
      const sinceMs = Math.max(offeredMs.get(index) ?? 0, appliedMs.get(id) ?? 0);
      if (isConfirmed(node, raft.currentTerm(), sinceMs)) return;
      violated(`${id} stored a user snapshot without confirming its quorum first`);
    };
    return {
      started: ({ id }) => void unstored.delete(id),
      offered({ index }) {
        if (!offeredMs.has(index)) offeredMs.set(index, facts.nowMs);
      },
      applied: ({ id }) => void appliedMs.set(id, facts.nowMs),
      restored({ id, raft, disk, storesBeforeRestoring }, { index }) {
        if (raft?.state() !== RaftState.Leader) return;
        if (index > disk.issued.snapshotIndex) {
          unstored.set(id, { index, term: raft.currentTerm(), restoredMs: facts.nowMs });
        } else if (!storesBeforeRestoring && disk.issued.snapshotIndex > raft.lastIndex()) {
          violated(
            `${id} stored a user snapshot before restoring it, although its sink is readable`,
          );
        }
      },
      stepped(node) {
        if (node.storesBeforeRestoring) checkStoredFirst(node);
        const { id, raft, disk, profile } = node;
        const restore = unstored.get(id);
        if (restore === undefined) return;
        const waitedMs = facts.nowMs - Math.max(restore.restoredMs, node.resumedMs);
        const limitMs = Math.max(node.restoreGraceMs, profile.electionTimeoutMs) + SLACK_MS;
        if (isConfirmed(node, restore.term, restore.restoredMs)) unstored.delete(id);
        else if (disk.issued.snapshotIndex >= restore.index) {
          violated(`${id} stored a user snapshot without confirming its quorum after the restore`);
        } else if (raft?.state() !== RaftState.Shutdown && waitedMs > limitMs) {
          violated(`${id} still runs with an unconfirmed restore after ${waitedMs.toFixed()} ms`);
        }
      },
    };
  },
};
