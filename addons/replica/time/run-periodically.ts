import type { Clock } from '../../../internal/time/clock.ts';
import { sleep } from '../../../internal/time/wait.ts';

/**
 * Calls `work` now, then `everyMs` after each call finishes, until `closing` is aborted. `work`
 * must not reject.
 */
export async function runPeriodically(
  clock: Clock,
  closing: AbortSignal,
  everyMs: number,
  work: () => Promise<unknown>,
): Promise<void> {
  while (!closing.aborted) {
    await work();
    await sleep(clock, everyMs, closing);
  }
}
