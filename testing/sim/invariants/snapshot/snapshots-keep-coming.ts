import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { SLOW_WRITE_MS } from '../../world/delays.ts';

/** The time between two snapshots is drawn from one interval to two; the third is for taking it. */
const MAX_INTERVALS = 3;
/** A snapshot that fails has taken so many syncs, with those of the requests before it. */
const MAX_SYNCS = 25;

/** A node whose log is long enough for a snapshot. */
interface Due {
  readonly sinceMs: number;
  /** The longest sync that its disk allowed meanwhile. */
  readonly syncMs: number;
  /** The longest that its state machine had to go on: a restore or the node may wait for it. */
  readonly backlogMs: number;
}

/** True when the node can take no snapshot, however long it has. */
function isStuck({ disk, stableDisk, isRestoring }: NodeView): boolean {
  return isRestoring || disk.isHanging || stableDisk.isHanging;
}

/** A node whose log has grown by the threshold takes a snapshot, also after one that failed. */
export const snapshotsKeepComing: Invariant = {
  name: 'snapshots-keep-coming',
  source: 'Raft paper, §7 (each server takes snapshots independently, so that its log stays short)',
  watch(facts, violated) {
    /** The last entry that each node has applied since its last snapshot. */
    const applied = new Map<string, number>();
    const due = new Map<string, Due>();
    /** The longest interval of each process: a timer keeps the one that it was set with. */
    const intervals = new Map<string, number>();
    const forget = ({ id }: NodeView): void => {
      applied.delete(id);
      due.delete(id);
    };
    return {
      started(node) {
        forget(node);
        intervals.delete(node.id);
      },
      captured: forget,
      restored: forget,
      // The next interval begins when a snapshot is complete.
      snapshotAppeared: ({ id }) => void due.delete(id),
      applied: ({ id }, { index }) => void applied.set(id, index),
      stepped(node) {
        const { id, raft, disk, stableDisk, resumedMs, profile } = node;
        if (raft === null || raft.state() === RaftState.Shutdown) return;
        const { snapshotIntervalMs, snapshotThreshold } = node.snapshotSettings;
        const intervalMs = Math.max(intervals.get(id) ?? 0, snapshotIntervalMs);
        intervals.set(id, intervalMs);
        const appliedIndex = applied.get(id);
        if (appliedIndex === undefined) return;
        const length = raft.lastIndex() - disk.issued.snapshotIndex;
        if (length < snapshotThreshold || isStuck(node)) return void due.delete(id);
        const before = due.get(id) ?? { sinceMs: facts.nowMs, syncMs: 0, backlogMs: 0 };
        const syncMs = Math.max(before.syncMs, disk.speed.maxSyncMs, stableDisk.speed.maxSyncMs);
        const behind = raft.lastIndex() - appliedIndex;
        const entryMs = profile.readDelayMs + profile.applyMs;
        // A snapshot waits for up to two batches: one with new entries, and the one begun since.
        const backlogMs = Math.max(before.backlogMs, 2 * behind * entryMs);
        due.set(id, { sinceMs: before.sinceMs, syncMs, backlogMs });
        const stallMs = disk.hasFailed || stableDisk.hasFailed ? SLOW_WRITE_MS : 0;
        const limitMs = MAX_INTERVALS * intervalMs + MAX_SYNCS * syncMs + stallMs + backlogMs;
        if (facts.nowMs - Math.max(before.sinceMs, resumedMs) <= limitMs) return;
        violated(`${id} takes no snapshot, ${length} entries after the last one`);
      },
    };
  },
};
