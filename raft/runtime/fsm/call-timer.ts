import { BlockStopwatch } from '../../../internal/time/block-stopwatch.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { currentMicrotaskRun } from '../../../internal/time/microtask.ts';
import type { TimeSlicer } from '../../../internal/time/time-slicer.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { BlockingLog, type FsmCall } from '../metrics/blocking-log.ts';
import type { NodeContext } from '../shared/context.ts';

function callThatApplied(applied: Log | readonly Log[]): FsmCall {
  if ('index' in applied) {
    const method = applied.type === LogType.LogConfiguration ? 'storeConfiguration' : 'apply';
    return { method, index: applied.index };
  }
  const index = applied[0]?.index ?? 0;
  return { method: 'applyBatch', index, 'last-index': applied.at(-1)?.index ?? index };
}

/** Times the calls to an FSM, and warns about those that block the event loop for too long. */
export class CallTimer {
  /** When the latest call finished. */
  endedMs = Number.NEGATIVE_INFINITY;
  readonly #clock: Clock;
  readonly #slicer: TimeSlicer | null;
  readonly #blocking: BlockingLog;

  constructor({ clock, capabilities, node, dependencies }: NodeContext) {
    this.#clock = clock;
    this.#slicer = capabilities.slicer;
    this.#blocking = new BlockingLog(node.logger, dependencies.config.leaderLeaseTimeout);
  }

  /** Notes that the FSM has held the thread since `startMs`. Returns true if that was too long. */
  returned(applied: Log | readonly Log[], startMs: number): boolean {
    this.endedMs = this.#clock.monotonicMs();
    const blockedMs = this.endedMs - startMs;
    if (!this.#blocking.isTooLong(blockedMs)) return false;
    this.#blocking.warn(callThatApplied(applied), blockedMs, this.endedMs);
    return true;
  }

  /**
   * Continues after an async call. Its whole duration counts as blocking only if it never waited.
   *
   * @param isCovered true if the call has been reported already, or is timed separately
   */
  whenResolved<T>(
    result: PromiseLike<T>,
    applied: Log | readonly Log[],
    startMs: number,
    isCovered: boolean,
    next: (value: T) => Promise<void> | undefined,
  ): Promise<void> {
    const run = currentMicrotaskRun();
    return Promise.resolve(result).then((value) => {
      if (run.isOver || isCovered) this.endedMs = this.#clock.monotonicMs();
      else this.returned(applied, startMs);
      return next(value);
    });
  }

  /** Times each slice of an async batch, because a replica yields. Call the result at the end. */
  watchSlices(batch: readonly Log[]): (() => void) | undefined {
    const slicer = this.#slicer;
    if (slicer === null) return undefined;
    const stopwatch = new BlockStopwatch(() => this.#clock.monotonicMs());
    slicer.batchStopwatch = stopwatch;
    stopwatch.enter();
    return () => {
      stopwatch.leave();
      if (!this.#blocking.isTooLong(stopwatch.longestMs)) return;
      this.#blocking.warn(callThatApplied(batch), stopwatch.longestMs, this.endedMs);
    };
  }

  /** Notes the longest time for which the restore of the snapshot at `index` held the thread. */
  restored(index: number, blockedMs: number): void {
    if (!this.#blocking.isTooLong(blockedMs)) return;
    this.#blocking.warn({ method: 'restore', index }, blockedMs, this.#clock.monotonicMs());
  }
}
