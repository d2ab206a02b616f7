import type { Clock, TimerHandle } from '../../../internal/time/clock.ts';
import { ErrLogNotFound } from '../../errors.ts';
import type { Log, LogStore } from '../../ports/log.ts';
import type { NodeContext } from '../shared/context.ts';

/** How often a leader measures the age of its log. */
const INTERVAL_MS = 10_000;

/**
 * Returns the first entry of a log. Compaction may delete that entry before it is read, so this
 * retries as long as the first index keeps changing. Throws the store's error, or `ErrLogNotFound`
 * if the log is empty. Go: `oldestLog`.
 */
export async function oldestLog(logs: LogStore): Promise<Log> {
  for (let failedIndex = 0; ;) {
    const firstIndex = await logs.firstIndex();
    if (firstIndex === 0) throw ErrLogNotFound;
    try {
      return await logs.getLog(firstIndex);
    } catch (error) {
      if (firstIndex === failedIndex) throw error;
      failedIndex = firstIndex;
    }
  }
}

/** The age of the first log entry in milliseconds, 0 if unknown. */
async function oldestLogAgeMs(logs: LogStore, clock: Clock): Promise<number> {
  try {
    const { appendedAt } = await oldestLog(logs);
    if (appendedAt.isZero) return 0;
    return clock.wallTime().getTime() - appendedAt.getTime();
  } catch {
    return 0;
  }
}

/**
 * Records the age of the first log entry every ten seconds, until the handle is canceled. Go:
 * `emitLogStoreMetrics`.
 */
export function emitLogStoreMetrics({ dependencies, clock, telemetry }: NodeContext): TimerHandle {
  let timer: TimerHandle | null = null;
  let isCanceled = false;
  const arm = (): void => {
    timer = clock.setTimer(INTERVAL_MS, () => {
      void oldestLogAgeMs(dependencies.logs, clock).then((ageMs) => {
        if (isCanceled) return;
        telemetry.record('raft.leader.oldestLogAge', ageMs);
        arm();
      });
    });
  };
  arm();
  return {
    cancel() {
      isCanceled = true;
      timer?.cancel();
    },
  };
}
