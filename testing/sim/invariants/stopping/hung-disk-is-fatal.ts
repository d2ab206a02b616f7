import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import { DISK_TIMEOUT_MS } from '../../world/delays.ts';

/** Includes time to shut down. */
const LIMIT_MS = DISK_TIMEOUT_MS + 1000;

/** A node in any role stops when a disk write exceeds the disk timeout. */
export const hungDiskIsFatal: Invariant = {
  name: 'hung-disk-is-fatal',
  source: 'hashicorp/raft issue 503: a leader whose disk hangs stays leader for ever',
  watch(_facts, violated) {
    return {
      stepped({ id, disk, stableDisk, raft }, nowMs) {
        const sinceMs = Math.min(disk.hangingSinceMs ?? nowMs, stableDisk.hangingSinceMs ?? nowMs);
        if (nowMs - sinceMs < LIMIT_MS || raft === null) return;
        if (raft.state() === RaftState.Shutdown) return;
        violated(`${id} is still running although its disk hung at ${sinceMs.toFixed()} ms`);
      },
    };
  },
};
