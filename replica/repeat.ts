import { onAbort } from '../internal/abort.ts';
import { newDeferred } from '../internal/deferred.ts';
import { RaftError } from '../internal/raft-error.ts';
import type { Clock, TimerHandle } from '../internal/time/clock.ts';
import { asError } from '../raft/errors.ts';
import { abortedBy, parseTimeout, type Timeout } from '../raft/timeout.ts';

/** How long {@link repeat} goes on. */
export interface RepeatOptions {
  readonly clock: Clock;
  readonly timeout: Timeout;
  /** Aborted when this replica closes. */
  readonly closing: AbortSignal;
  /** Wait between two attempts, in milliseconds. */
  readonly everyMs: number;
  /** What is attempted, for the error after a timeout: "the read was not confirmed". */
  readonly failure: string;
}

/**
 * Calls `attempt` until it succeeds. Rejects with `ERR_TIMEOUT` when the time is over, which says
 * why the last attempt failed, with `ERR_ABORTED` when the caller gives up, and with the reason for
 * which this replica closes.
 */
export async function repeat<T>(options: RepeatOptions, attempt: () => Promise<T>): Promise<T> {
  const { clock, timeout, closing, everyMs, failure } = options;
  const { timeoutMs, signal } = parseTimeout(timeout);
  const end = newDeferred<never>();
  let hasEnded = false;
  let last: Error | null = null;
  const stop = (error: Error): void => {
    hasEnded = true;
    end.reject(error);
  };
  const timers: TimerHandle[] = [];
  const expire = (): void => {
    const why = last === null ? '' : `: ${last.message}`;
    const text = `${failure} within ${timeoutMs} ms${why}`;
    stop(new RaftError('ERR_TIMEOUT', text, last === null ? {} : { cause: last }));
  };
  if (timeoutMs > 0) timers.push(clock.setTimer(timeoutMs, expire));
  const stopOn = (given: AbortSignal, reason: () => Error): (() => void) => {
    if (!given.aborted) return onAbort(given, () => stop(reason()));
    stop(reason());
    return () => {};
  };
  const listeners = [stopOn(closing, () => asError(closing.reason))];
  if (signal !== undefined) listeners.push(stopOn(signal, () => abortedBy(signal)));
  try {
    for (;;) {
      try {
        return await Promise.race([end.promise, attempt()]);
      } catch (error) {
        if (hasEnded) return await end.promise;
        last = asError(error);
      }
      const wait = newDeferred<void>();
      timers.push(clock.setTimer(everyMs, wait.resolve));
      await Promise.race([end.promise, wait.promise]);
      timers.pop();
    }
  } finally {
    for (const timer of timers) timer.cancel();
    for (const stopListening of listeners) stopListening();
  }
}
