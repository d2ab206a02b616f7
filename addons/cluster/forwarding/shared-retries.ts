import type { Timeout } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { captureAsyncContext } from '../../../internal/time/async-context.ts';
import type { TimerHandle } from '../../../internal/time/clock.ts';
import { asError } from '../../../raft/internal.ts';
import { withDeadline } from '../../forwarding/retry.ts';
import type { LocalServer } from '../local-server.ts';
import { isFinal, RETRY_INTERVAL_MS } from './retry-policy.ts';

/** The same limit as the node has for its own reads. */
const MAX_CALLS = 65_536;

interface Waiter<T> {
  readonly resolve: (value: T) => void;
  readonly reject: (error: Error) => void;
  /** How many shared attempts had begun when it began to wait. Their results may be too old for it. */
  after: number;
}

/**
 * Runs calls that change nothing. Each makes its own first attempt. Those that fail share all further
 * attempts, so that waiting costs the same for any number of callers.
 */
export class SharedRetries<T> {
  readonly #local: Pick<LocalServer, 'clock' | 'closing'>;
  readonly #failure: string;
  readonly #attempt: (timeout: Timeout) => Promise<T>;
  readonly #detached = captureAsyncContext();
  /** Oldest first. */
  readonly #waiting = new Set<Waiter<T>>();
  #calls = 0;
  /** Includes the attempts whose callers have given up, since they still hold memory. */
  #attempts = 0;
  #rounds = 0;
  #pause: TimerHandle | null = null;
  #isTrying = false;
  #lastFailure: Error | null = null;

  /** @param failure the prefix of a timeout's message */
  constructor(
    local: Pick<LocalServer, 'clock' | 'closing'>,
    failure: string,
    attempt: (timeout: Timeout) => Promise<T>,
  ) {
    this.#local = local;
    this.#failure = failure;
    this.#attempt = attempt;
  }

  /** Resolves with what `finish` makes of an attempt's result. The timeout includes `finish`. */
  async call<Result>(
    timeout: Timeout,
    finish: (value: T) => Result | Promise<Result>,
  ): Promise<Result> {
    if (Math.max(this.#calls, this.#attempts) >= MAX_CALLS) {
      const text = `${this.#failure}: too many calls are waiting (limit: ${MAX_CALLS}); retry later`;
      throw new RaftError('ERR_RESOURCE_EXHAUSTED', text);
    }
    const { clock, closing } = this.#local;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const waiter = { resolve, reject, after: 0 };
    let hasEnded = false;
    const work = () => {
      this.#counted(timeout).then(resolve, (thrown: unknown) => {
        if (!hasEnded) this.#wait(waiter, asError(thrown));
      });
      return promise.then(finish);
    };
    const causeOf = () => (this.#waiting.has(waiter) ? this.#lastFailure : null);
    this.#calls += 1;
    try {
      return await withDeadline({ clock, closing, timeout, failure: this.#failure }, work, causeOf);
    } finally {
      hasEnded = true;
      this.#calls -= 1;
      if (this.#waiting.delete(waiter)) this.#schedule();
    }
  }

  async #counted(timeout: Timeout): Promise<T> {
    this.#attempts += 1;
    try {
      return await this.#attempt(timeout);
    } finally {
      this.#attempts -= 1;
    }
  }

  #wait(waiter: Waiter<T>, error: Error): void {
    if (isFinal(error)) return waiter.reject(error);
    this.#lastFailure = error;
    waiter.after = this.#rounds;
    this.#waiting.add(waiter);
    this.#schedule();
  }

  /** Keeps a timer running only while someone waits for it. */
  #schedule(): void {
    if (this.#waiting.size === 0) {
      this.#pause?.cancel();
      this.#pause = null;
    } else if (!this.#isTrying) {
      const retry = () => void this.#detached(() => this.#retry());
      this.#pause ??= this.#local.clock.setTimer(RETRY_INTERVAL_MS, retry);
    }
  }

  async #retry(): Promise<void> {
    this.#pause = null;
    this.#isTrying = true;
    this.#rounds += 1;
    try {
      const value = await this.#counted(0);
      this.#settle((waiter) => waiter.resolve(value));
    } catch (thrown) {
      const error = asError(thrown);
      this.#lastFailure = error;
      if (isFinal(error)) this.#settle((waiter) => waiter.reject(error));
    }
    this.#isTrying = false;
    this.#schedule();
  }

  #settle(settle: (waiter: Waiter<T>) => void): void {
    for (const waiter of this.#waiting) {
      if (waiter.after === this.#rounds) return;
      this.#waiting.delete(waiter);
      settle(waiter);
    }
  }
}
