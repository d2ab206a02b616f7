import type { Raft } from '../../index.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { runPeriodically } from './time/run-periodically.ts';

const CHECK_INTERVAL_MS = 250;

/**
 * Compacts a diskless worker's in-memory log each time it has grown by `maxBytes`, because Raft's
 * own threshold counts only entries. If the last snapshot is larger, its size is the limit instead,
 * which keeps the cost of snapshots proportional to the bytes written.
 */
export function boundDisklessLog(
  raft: Raft,
  maxBytes: number,
  clock: Clock,
  closing: AbortSignal,
): void {
  let compactedBytes = 0;
  const compact = async (): Promise<void> => {
    const appendedBytes = raft.access.appendedBytes();
    const logBytes = appendedBytes - compactedBytes;
    if (logBytes < maxBytes) return;
    const [snapshot] = await raft.access.dependencies.snaps.list();
    if (logBytes < (snapshot?.size ?? 0)) return;
    // Updated first, so that a failing snapshot is not retried at every check.
    compactedBytes = appendedBytes;
    // A snapshot covers only applied entries.
    await raft.waitForApplied(raft.lastIndex(), 0);
    await raft.snapshot();
  };
  // The node logs a failed snapshot. Any other error means that it has stopped.
  void runPeriodically(clock, closing, CHECK_INTERVAL_MS, () => compact().catch(() => {}));
}
