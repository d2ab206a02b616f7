import { ownError } from '../own-error.ts';
import type { Clock } from './clock.ts';
import { realImmediate } from './immediate.ts';

/** The part of a clock that decides when the next turn of the event loop begins. */
export type TurnSource = Pick<Clock, 'nextTurn'>;

/**
 * Calls `resume` in a later turn of the event loop, even if a test has installed fake timers or
 * does not advance its clock. Only a simulated clock, which replaces the event loop, has a say.
 */
export function onNextTurn(clock: TurnSource | undefined, resume: () => void): void {
  if (clock?.nextTurn !== undefined) return clock.nextTurn(resume);
  realImmediate(resume);
}

/** Resolves in a later turn of the event loop; see {@link onNextTurn}. */
export function nextTurn(clock: TurnSource | undefined): Promise<void> {
  return new Promise((resume) => onNextTurn(clock, resume));
}

/**
 * Rejects with the caller's own copy of `error`, in a later turn of the event loop. A caller that
 * retries a failed call would otherwise loop in microtasks, and starve the timers and I/O that
 * could let it succeed.
 */
export async function rejectNextTurn(
  clock: TurnSource | undefined,
  error: unknown,
): Promise<never> {
  await nextTurn(clock);
  throw ownError(error);
}
