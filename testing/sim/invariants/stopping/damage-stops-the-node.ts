import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';

/** A node that reads damaged data stops in the same tick; this is the time for its shutdown. */
const GRACE_MS = 50;

/**
 * A node that reads a damaged entry after its snapshot stops: it neither continues with an
 * unreadable log nor repeats the read for ever.
 */
export const damageStopsTheNode: Invariant = {
  name: 'damage-stops-the-node',
  source:
    'Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018, §2.3',
  watch(_facts, violated) {
    return {
      stepped({ id, disk, raft }, nowMs) {
        if (disk.damageSeenMs === null || raft === null) return;
        if (raft.state() !== RaftState.Shutdown && nowMs > disk.damageSeenMs + GRACE_MS) {
          violated(`${id} goes on although its log is damaged`);
        }
      },
    };
  },
};
