import { onAbort } from '../../internal/abort.ts';
import type { Clock, TimerHandle } from '../../internal/time/clock.ts';
import type { Raft } from '../../raft/raft.ts';
import { RaftState } from '../../raft/state.ts';
import { encodeEntry } from '../commands/entry.ts';
import type { ReplicatedFSM } from '../commands/replicated-fsm.ts';

const EVERY_MS = 250;

/** While this replica leads and something has a deadline, writes ticks. Ends with `closing`. */
export function writeTicks(
  raft: Raft,
  fsm: Pick<ReplicatedFSM, 'time' | 'hasDeadlines'>,
  clock: Clock,
  closing: AbortSignal,
): void {
  if (closing.aborted) return;
  let timer: TimerHandle | null = null;
  let tickedMs = clock.monotonicMs();
  fsm.time.onTick = () => {
    tickedMs = clock.monotonicMs();
  };
  const plan = (): void => {
    if (!closing.aborted) timer = clock.setTimer(EVERY_MS, tick);
  };
  const tick = (): void => {
    if (raft.state() !== RaftState.Leader || !fsm.hasDeadlines) return plan();
    const elapsedMs = clock.monotonicMs() - tickedMs;
    const entry = encodeEntry({ kind: 'tick', tick: fsm.time.nextTick, elapsedMs });
    // A tick that fails is not sent again: the next one measures the same time.
    void raft.apply(entry).error().then(plan);
  };
  onAbort(closing, () => timer?.cancel());
  plan();
}
