import { type Raft, RaftState } from '../../../index.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { encodeEntry } from '../commands/entry.ts';
import type { ReplicatedFSM } from '../commands/replicated-fsm.ts';
import { runPeriodically } from './run-periodically.ts';

const TICK_INTERVAL_MS = 250;

/**
 * Writes ticks while this replica is the leader and anything can expire, until `closing` aborts.
 */
export function writeTicks(
  raft: Raft,
  fsm: Pick<ReplicatedFSM, 'time' | 'hasDeadlines'>,
  clock: Clock,
  closing: AbortSignal,
): void {
  let tickedMs = clock.monotonicMs();
  fsm.time.onTick = () => {
    tickedMs = clock.monotonicMs();
  };
  void runPeriodically(clock, closing, TICK_INTERVAL_MS, async () => {
    if (raft.state() !== RaftState.Leader || !fsm.hasDeadlines) return;
    const elapsedMs = clock.monotonicMs() - tickedMs;
    const entry = encodeEntry({ kind: 'tick', tick: fsm.time.nextTick, elapsedMs });
    // A failed tick is not retried, because the next one covers the same interval.
    await raft.apply(entry).error();
  });
}
