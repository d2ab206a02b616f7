import { onAbort } from '../internal/abort.ts';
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
  let ending: Error | null = null;
  let last: Error | null = null;
  let interrupt: (error: Error) => void = () => {};
  const stop = (error: Error): void => {
    ending ??= error;
    interrupt(ending);
  };
  // No Promise.race with a promise for the end: that promise would keep every race in memory, and
  // some callers repeat for as long as the replica runs.
  const untilStopped = <R>(begin: () => Promise<R>): Promise<R> =>
    new Promise((resolve, reject) => {
      interrupt = reject;
      if (ending === null) begin().then(resolve, reject);
      else reject(ending);
    });
  let pause: TimerHandle | undefined;
  const wait = (): Promise<void> =>
    new Promise((resolve) => {
      pause = clock.setTimer(everyMs, resolve);
    });
  const expire = (): void => {
    const why = last === null ? '' : `: ${last.message}`;
    const text = `${failure} within ${timeoutMs} ms${why}`;
    stop(new RaftError('ERR_TIMEOUT', text, last === null ? {} : { cause: last }));
  };
  const limit = timeoutMs > 0 ? clock.setTimer(timeoutMs, expire) : undefined;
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
        return await untilStopped(attempt);
      } catch (error) {
        last = asError(error);
      }
      await untilStopped(wait);
    }
  } finally {
    limit?.cancel();
    pause?.cancel();
    for (const stopListening of listeners) stopListening();
  }
}
