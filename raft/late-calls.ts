import type { Clock } from '../internal/time/clock.ts';
import { nextTurn } from '../internal/time/next-turn.ts';
import { sleep, unstoppableTimers } from '../internal/time/wait.ts';

/** How long a snapshot is held back if the FSM may still be reading or writing. */
export const LATE_CALL_GRACE_MS = 1000;

/**
 * Records the reads and writes that one FSM makes after its `restore` or `persist` has returned.
 * Its state or its snapshots are then partial, so no later snapshot may replace an intact one. An
 * empty snapshot is valid, and so is a `restore` that leaves bytes unread. Only a later call proves
 * that an `await` is missing.
 */
export class LateCalls {
  readonly #clock: Clock;
  readonly #read = Promise.withResolvers<Error>();
  /** Resolves with the error of the first late read, after which the FSM must not be used. */
  readonly lateRead = this.#read.promise;
  /** True once a `persist` has returned without closing its sink, so it may still write. */
  hasLeftSinkOpen = false;
  #lateWrite: Error | null = null;
  #error: Error | null = null;
  #isExpected = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The error of the first late write, or null. */
  get lateWrite(): Error | null {
    return this.#lateWrite;
  }

  reportRead(error: Error): void {
    this.#error ??= error;
    this.#read.resolve(error);
  }

  reportWrite(error: Error): void {
    this.#lateWrite ??= error;
    this.#error ??= error;
  }

  /** Notes that a method has returned in a way that is valid, but typical of a missing `await`. */
  expect(): void {
    this.#isExpected = true;
  }

  /** Gives a late call time to arrive: one turn of the event loop, or more if one is expected. */
  async wait(signal?: AbortSignal): Promise<void> {
    const isExpected = this.#isExpected;
    this.#isExpected = false;
    await nextTurn(this.#clock);
    if (isExpected && this.#error === null)
      await sleep(unstoppableTimers(this.#clock), LATE_CALL_GRACE_MS, signal);
  }

  throwIfAny(): void {
    if (this.#error !== null) throw this.#error;
  }
}
