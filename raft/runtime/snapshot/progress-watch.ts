import { onAbort } from '../../../internal/abort.ts';
import type { TimerHandle } from '../../../internal/time/clock.ts';
import type { Watchdog, WatchedOperation } from '../log/watchdog.ts';
import type { NodeContext } from '../shared/context.ts';

const STUCK_MS = 60_000;
/** A store may upload or sync many gigabytes in one call, which shows no progress. */
const STORE_STUCK_MS = 10 * STUCK_MS;
/** Idle time is counted in ticks, so that a pause of the whole process does not count. */
const TICK_MS = 5000;

const STUCK =
  'snapshot is making no progress, which blocks later snapshots and log compaction; see ' +
  'docs/operations/troubleshooting.md#snapshots-fail';
const BLOCKING_CALL = 'snapshot store call, with commands paused';

/**
 * Logs a warning each time a snapshot stops making progress. It never cancels the snapshot. An FSM
 * never has two snapshots open, so the node could not start another anyway.
 */
export class ProgressWatch {
  readonly #watchdog: Watchdog;
  #isBlockingCommands = false;
  #blockingCall: WatchedOperation | null = null;
  #idleMs = 0;
  #storeCalls = 0;
  #hasWarned = false;

  private constructor(watchdog: Watchdog) {
    this.#watchdog = watchdog;
  }

  /** Watches `work` until it settles or the node stops. */
  static async run<T>(
    { clock, node, stopSignal, watchdog }: NodeContext,
    work: (watch: ProgressWatch) => T | Promise<T>,
  ): Promise<T> {
    const watch = new ProgressWatch(watchdog);
    let timer: TimerHandle | undefined;
    const tick = (): void => {
      timer = clock.setTimer(TICK_MS, tick);
      const limitMs = watch.#storeCalls > 0 ? STORE_STUCK_MS : STUCK_MS;
      if (watch.#idleMs >= limitMs && !watch.#hasWarned) {
        watch.#hasWarned = true;
        node.logger.warn({ ms: watch.#idleMs }, STUCK);
      }
      watch.#idleMs += TICK_MS;
    };
    if (stopSignal.aborted) return work(watch);
    tick();
    const stopListening = onAbort(stopSignal, () => timer?.cancel());
    try {
      return await work(watch);
    } finally {
      stopListening();
      timer?.cancel();
    }
  }

  readonly progress = (): void => {
    this.#idleMs = 0;
    this.#hasWarned = false;
  };

  /** Reports a slow store call as a stalled disk until `pause` resolves. */
  async blockCommandsUntil(pause: Promise<void>): Promise<void> {
    this.#isBlockingCommands = true;
    await pause;
    this.#isBlockingCommands = false;
    this.#watchBlockingCall();
  }

  /** Allows more time while a store call is pending, and counts its end as progress. */
  waitForStore<T>(call: T): T {
    const settled = (): void => {
      this.#storeCalls -= 1;
      this.progress();
      this.#watchBlockingCall();
    };
    this.#storeCalls += 1;
    if (this.#blockingCall === null) this.#watchBlockingCall();
    Promise.resolve(call).then(settled, settled);
    return call;
  }

  /** Restarts the stall timer. There is no timeout, because stopping could lose the live state. */
  #watchBlockingCall(): void {
    if (this.#blockingCall !== null) this.#watchdog.end(this.#blockingCall);
    const isBlocking = this.#storeCalls > 0 && this.#isBlockingCommands;
    this.#blockingCall = isBlocking
      ? this.#watchdog.begin(BLOCKING_CALL, Number.POSITIVE_INFINITY, 1)
      : null;
  }
}
