import type { Timeout } from '../../index.ts';
import { abortedBy, onAbort } from '../../internal/abort.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Clock, TimerHandle } from '../../internal/time/clock.ts';
import { asError, parseTimeout } from '../../raft/internal.ts';

/** The timeout and abort signal that bound a wait. */
interface WaitLimit {
  readonly clock: Clock;
  readonly timeout: Timeout;
  /** Aborted when this server closes. */
  readonly closing: AbortSignal;
  /** The prefix of the timeout message, such as "the read was not confirmed". */
  readonly failure: string;
}

/**
 * Runs `work` with a deadline. Rejects with `ERR_TIMEOUT` on timeout, with `ERR_ABORTED` if the
 * caller aborts, and with the close reason if this server closes.
 *
 * @param causeOf returns the cause of a timeout, if known
 */
export async function withDeadline<T>(
  { clock, timeout, closing, failure }: WaitLimit,
  work: () => Promise<T>,
  causeOf: () => Error | null = () => null,
): Promise<T> {
  const { timeoutMs, signal } = parseTimeout(timeout);
  if (closing.aborted) throw asError(closing.reason);
  if (signal?.aborted) throw abortedBy(signal);
  const timedOut = (): RaftError => {
    const cause = causeOf();
    const text = `${failure} within ${timeoutMs} ms${cause === null ? '' : `: ${cause.message}`}`;
    return new RaftError('ERR_TIMEOUT', text, cause === null ? {} : { cause });
  };
  let timer: TimerHandle | undefined;
  const listeners: (() => void)[] = [];
  try {
    return await new Promise<T>((resolve, reject) => {
      if (timeoutMs > 0) timer = clock.setTimer(timeoutMs, () => reject(timedOut()));
      listeners.push(onAbort(closing, () => reject(asError(closing.reason))));
      if (signal !== undefined) listeners.push(onAbort(signal, () => reject(abortedBy(signal))));
      work().then(resolve, reject);
    });
  } finally {
    timer?.cancel();
    for (const stopListening of listeners) stopListening();
  }
}

/** When to make another attempt. */
interface RetryPolicy {
  /** The pause. A function receives each error, and returns `null` to reject with it instead. */
  readonly everyMs: number | ((error: Error) => number | null);
}

/**
 * Calls `attempt` until it succeeds, waiting `everyMs` between calls. Rejects as {@link withDeadline}
 * does; a timeout includes the last attempt's error.
 */
export async function retry<T>(
  limit: WaitLimit & RetryPolicy,
  attempt: () => Promise<T>,
): Promise<T> {
  let last: Error | null = null;
  let pause: TimerHandle | undefined;
  let isSettled = false;
  const run = async (resolve: (value: T) => void, reject: (error: Error) => void) => {
    try {
      resolve(await attempt());
    } catch (error) {
      last = asError(error);
      if (isSettled) return;
      const pauseMs = typeof limit.everyMs === 'number' ? limit.everyMs : limit.everyMs(last);
      if (pauseMs === null) reject(last);
      else pause = limit.clock.setTimer(pauseMs, () => void run(resolve, reject));
    }
  };
  const succeeded = () => new Promise<T>((resolve, reject) => void run(resolve, reject));
  try {
    return await withDeadline(limit, succeeded, () => last);
  } finally {
    isSettled = true;
    pause?.cancel();
  }
}
