import { sleep, unstoppableTimers } from '../../../internal/time/wait.ts';
import { LATE_CALL_GRACE_MS } from '../../late-calls.ts';
import type { NodeContext } from '../shared/context.ts';

/** A snapshot waits for a late write for at most this share of the snapshot interval. */
const HOLD_SHARE = 1 / 3;

/**
 * Protects a server from a `persist` that leaves its sink open and writes after it has returned.
 * Such a `persist` does so every time, so only a run's first snapshot is in doubt. The log behind
 * that snapshot is kept, so that a restart can do without it.
 *
 * The log alone is not enough: a store may be unable to withdraw a snapshot, or may delete the
 * previous one. So no other snapshot is stored until the first has had time to show a late write,
 * and the first waits too, unless a caller waits for it and it replaces no snapshot.
 */
export class LateWriteGuard {
  readonly #context: NodeContext;
  /** When the grace period of the first snapshot ends; `null` until that snapshot is stored. */
  #graceEndMs: number | null = null;

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /**
   * Call this between `persist` and closing the sink.
   *
   * @returns a function to call once the snapshot is stored, which returns true to keep the log
   */
  async hold(isRequested: boolean, signal: AbortSignal): Promise<() => boolean> {
    const { capabilities, clock, dependencies, lateCalls } = this.#context;
    const isWrittenByLibrary = capabilities.slicer !== null || capabilities.databases !== null;
    if (isWrittenByLibrary || !lateCalls.hasLeftSinkOpen) return () => false;
    const isFirst = this.#graceEndMs === null;
    const shareMs = Math.ceil(HOLD_SHARE * dependencies.config.snapshotInterval);
    const nowMs = clock.monotonicMs();
    let endMs = this.#graceEndMs ?? nowMs + Math.min(LATE_CALL_GRACE_MS, shareMs);
    const isExempt = isFirst && isRequested && !(await this.#replacesPrevious());
    if (endMs > nowMs && !isExempt) {
      // A test that awaits its own request does not advance its clock meanwhile.
      await sleep(isRequested ? unstoppableTimers(clock) : clock, endMs - nowMs, signal);
      endMs = nowMs;
    }
    return () => {
      this.#graceEndMs = endMs;
      return isFirst;
    };
  }

  /** True if the file store would delete the snapshot that the kept log follows. */
  async #replacesPrevious(): Promise<boolean> {
    const { dependencies, node } = this.#context;
    return node.snapshotIndex > 0 && (await dependencies.snaps.measureSpace?.())?.retain === 1;
  }
}
