import { checkFunction, throwInvalid } from '../../internal/checks.ts';
import type { Clock, TimerHandle } from '../../internal/time/clock.ts';
import type { Timestamp } from '../../internal/time/timestamp.ts';
import { Scheduler, SimProcess } from '../sim/world/scheduler.ts';

/**
 * A test clock that jumps to the next timer as soon as the process is idle. Elections finish almost
 * instantly, and timing is deterministic regardless of host load. Share one clock among all nodes
 * in a test.
 *
 * Time advances automatically while any timer is pending. It does not wait for real I/O, so a disk
 * or socket operation can appear to take arbitrarily long.
 *
 * @example
 * ```ts
 * import { newVirtualClock } from 'quorate/testing';
 *
 * const clock = newVirtualClock();
 * await clock.sleep(3_600_000);
 * console.log(clock.monotonicMs()); // 3600000
 * ```
 */
export class VirtualClock implements Clock {
  readonly #scheduler = new Scheduler();
  readonly #process = new SimProcess(this.#scheduler, 'test');
  #waiting = 0;
  #isRunning = false;

  /** Returns the virtual milliseconds since the clock was created. */
  monotonicMs(): number {
    return this.#process.monotonicMs();
  }

  /** Returns the virtual wall-clock time, which starts at 2023-11-14T22:13:20Z. */
  wallTime(): Timestamp {
    return this.#process.wallTime();
  }

  /** Calls `fire` once after `delayMs` (1 to 2^31-1) of virtual time. */
  setTimer(delayMs: number, fire: () => void): TimerHandle {
    if (typeof delayMs !== 'number') throwInvalid('delayMs', 'a number', delayMs);
    checkFunction('fire', fire);
    let isWaiting = true;
    const end = (): void => {
      if (isWaiting) this.#waiting -= 1;
      isWaiting = false;
    };
    const timer = this.#process.setTimer(delayMs, () => {
      end();
      fire();
    });
    this.#begin();
    return {
      cancel: () => {
        end();
        timer.cancel();
      },
    };
  }

  /** Calls `resume` after all other callbacks that are due, without advancing time. */
  afterIO(resume: () => void): void {
    checkFunction('resume', resume);
    this.#process.afterIO(() => {
      this.#waiting -= 1;
      resume();
    });
    this.#begin();
  }

  /** @internal */
  nextTurn(resume: () => void): void {
    this.#begin();
    this.#process.nextTurn(() => {
      this.#waiting -= 1;
      resume();
    });
  }

  /** Resolves after `delayMs` of virtual time. */
  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.setTimer(delayMs, resolve));
  }

  #begin(): void {
    this.#waiting += 1;
    if (this.#isRunning) return;
    this.#isRunning = true;
    void this.#run();
  }

  /** A timer callback that throws causes an unhandled rejection, much as with a real timer. */
  async #run(): Promise<void> {
    const isIdle = (): boolean => this.#waiting === 0;
    try {
      while (!isIdle()) {
        await this.#scheduler.run(isIdle, Number.POSITIVE_INFINITY, () => {});
      }
    } finally {
      this.#isRunning = false;
    }
  }
}

/** Creates a {@link VirtualClock} that starts at 0 ms. No Go equivalent. */
export function newVirtualClock(): VirtualClock {
  return new VirtualClock();
}
