import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';

/** The time allowed for shutdown, which starts in the tick that reads the corrupt data. */
const GRACE_MS = 50;

/**
 * A node stops when it reads a corrupt entry that its snapshot does not cover. It neither continues
 * with an unreadable log nor retries forever.
 */
export const corruptionIsFatal: Invariant = {
  name: 'corruption-is-fatal',
  source:
    'Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018, §2.3',
  watch(_facts, violated) {
    const snapshotFailures = new Map<string, number>();
    return {
      stepped({ id, disk, raft }, nowMs) {
        if (disk.corruptionSeenMs === null || raft === null) return;
        // A snapshot reads only applied entries. It fails, and a later one can cover the entry.
        const { code, count = 0 } = raft.status().snapshotFailure ?? {};
        const isNew = code === 'ERR_STORE_CORRUPT' && snapshotFailures.get(id) !== count;
        snapshotFailures.set(id, count);
        if (isNew) disk.corruptionSeenMs = null;
        else if (raft.state() !== RaftState.Shutdown && nowMs > disk.corruptionSeenMs + GRACE_MS) {
          violated(`${id} kept running after detecting log corruption`);
        }
      },
    };
  },
};
