import { checkSyncMethods } from '../callbacks.ts';
import { canProbePool, probePool } from '../thread-pool.ts';
import { currentImmediate } from './immediate.ts';
import { Timestamp } from './timestamp.ts';

/** A running timer. Canceling it after it has fired does nothing. */
export interface TimerHandle {
  /** Cancels the timer. */
  cancel(): void;
}

/**
 * The source of time. Nothing else in a node reads a clock or sets a timer, so a simulation can run
 * it on virtual time.
 */
export interface Clock {
  /** Returns monotonic time in milliseconds. Only differences are meaningful. */
  monotonicMs(): number;
  /** Returns wall-clock time, used for display and for `Log.appendedAt`. */
  wallTime(): Timestamp;
  /** Calls `fire` once after `delayMs`. Delays are limited to what the platform supports. */
  setTimer(delayMs: number, fire: () => void): TimerHandle;
  /**
   * Calls `resume` after pending I/O events have been delivered. This lets a timer that fires after
   * a process pause wait for the messages that arrived during the pause.
   */
  afterIO(resume: () => void): void;
  /**
   * Calls `resume` once a task submitted to the thread pool now has been given a thread. Time spent
   * queued does not count toward disk timeouts. If omitted, no queuing is assumed.
   *
   * @internal
   */
  afterThreadPool?(resume: () => void): void;
  /**
   * Calls `resume` in the next turn of a simulated event loop. If omitted, the real one is used.
   *
   * @internal
   */
  nextTurn?(resume: () => void): void;
}

/** setTimeout uses a signed 32-bit integer, and fires at once if that overflows. */
export const MAX_TIMER_DELAY_MS = 2_147_483_647;

/** Limits a delay to what a platform timer supports: 1 ms to 2^31-1 ms. */
export function clampDelayMs(delayMs: number): number {
  return Math.min(Math.max(delayMs, 1), MAX_TIMER_DELAY_MS);
}

/** `null` if the timers are fake from the start. */
const realSetTimeout = hasFakeTimers() ? null : globalThis.setTimeout;
const realPerformance = performance;

/**
 * In Node.js, the global `performance` is a getter that costs more than reading the clock, so it is
 * looked up only under fake timers, which replace it.
 */
function monotonicMs(): number {
  return (setTimeout === realSetTimeout ? realPerformance : performance).now();
}

/**
 * Probes the thread pool. Skipped under fake timers, which advance independently of the pool, and
 * for small pools, which a hung disk write could fill.
 */
function afterThreadPool(resume: () => void): void {
  if (setTimeout === realSetTimeout && canProbePool()) probePool(resume);
  else resume();
}

/** The system clock. */
export const systemClock: Clock = {
  monotonicMs,
  wallTime: () => {
    const ms = Date.now();
    const seconds = Math.floor(ms / 1000);
    return new Timestamp(seconds, (ms - seconds * 1000) * 1e6);
  },
  setTimer: (delayMs, fire) => {
    const timer = setTimeout(fire, clampDelayMs(delayMs));
    return { cancel: () => clearTimeout(timer) };
  },
  afterIO: currentImmediate,
  afterThreadPool,
};

/**
 * True while a test has replaced the platform's timers by fake ones (vitest, jest and sinon use the
 * same library, which marks them).
 */
export function hasFakeTimers(): boolean {
  return Reflect.get(globalThis.setTimeout, 'clock') !== undefined;
}

/** Throws `ERR_INVALID_ARGUMENT` if a user's clock has an async method. */
export function checkClock(clock: unknown): void {
  checkSyncMethods('clock', clock, ['monotonicMs', 'wallTime', 'setTimer', 'afterIO']);
}
