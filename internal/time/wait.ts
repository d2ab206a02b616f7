import { onAbort } from '../abort.ts';
import type { Clock } from './clock.ts';

/** The platform's own timers, captured before a test can replace them. Fake ones have a `clock`. */
const realTimers = [globalThis, globalThis.process?.getBuiltinModule?.('node:timers')]
  .filter((source) => source !== undefined)
  .map(({ setTimeout, clearTimeout }) => ({ setTimeout, clearTimeout }))
  .find(({ setTimeout }) => typeof setTimeout === 'function' && !('clock' in setTimeout));

/**
 * Returns timers that fire even if a test has installed fake ones or does not advance its clock.
 * Only a simulated clock, which replaces the event loop, has a say.
 */
export function unstoppableTimers(clock: Clock): Pick<Clock, 'setTimer'> {
  if (clock.nextTurn !== undefined || realTimers === undefined) return clock;
  const { setTimeout, clearTimeout } = realTimers;
  return {
    setTimer(delayMs, fire) {
      const timer = setTimeout(fire, delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
  };
}

/** Resolves after `delayMs` on a clock, or as soon as `signal` is aborted. */
export function sleep(
  clock: Pick<Clock, 'setTimer'>,
  delayMs: number,
  signal?: AbortSignal,
): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const end = (): void => {
      timer.cancel();
      stopWaiting?.();
      resolve();
    };
    const timer = clock.setTimer(delayMs, end);
    const stopWaiting = signal && onAbort(signal, end);
  });
}

/** Resolves to true if `promise` resolves within `limitMs`, or false on timeout. */
export async function resolvesWithin(
  clock: Clock,
  limitMs: number,
  promise: Promise<unknown>,
): Promise<boolean> {
  let cancel = (): void => {};
  const late = new Promise<boolean>((resolve) => {
    const timer = clock.setTimer(limitMs, () => resolve(false));
    cancel = () => timer.cancel();
  });
  try {
    return await Promise.race([promise.then(() => true), late]);
  } finally {
    cancel();
  }
}
