import type { MaybePromise, ServerID, Timeout } from '../../../index.ts';
import { onAbort } from '../../../internal/abort.ts';
import { describe } from '../../../internal/checks.ts';
import type { Logger } from '../../../internal/log/logger.ts';
import { ownError, thrownByCallback } from '../../../internal/own-error.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { Random } from '../../../internal/random.ts';
import { captureAsyncContext } from '../../../internal/time/async-context.ts';
import type { Clock, TimerHandle } from '../../../internal/time/clock.ts';
import { resolvesWithin } from '../../../internal/time/wait.ts';
import { asError, hasCode, wrapError } from '../../../raft/internal.ts';
import { DEFAULT_TIMEOUT_MS } from '../../forwarding/call-timeout.ts';
import { withDeadline } from '../../forwarding/retry.ts';
import type { CommandOutcome } from '../commands/client-session.ts';
import { type LockCall, LockClient, type LockEffect, type LockInput } from './lock-client.ts';
import type { LockCommand, LockMode } from './lock-command.ts';
import type { LockTable } from './lock-table.ts';

/**
 * A lock held by this process. Extends the Web Locks `Lock` with a fencing token and a signal.
 *
 * @experimental
 */
export interface Lock {
  /** The requested name. */
  readonly name: string;
  /** The requested mode. */
  readonly mode: LockMode;
  /**
   * The fencing token, a safe integer of up to 16 digits. Every later holder of any lock gets a
   * higher one. Send it with each write to an external system, and have that system reject tokens
   * lower than the highest it has seen. A paused process then cannot write after the next holder.
   */
  readonly token: number;
  /**
   * Signals that the work should stop. It is aborted with `ERR_LOCK_LOST` when two thirds of `ttl`
   * pass without a renewal or when the lock is released, and with `ERR_RAFT_SHUTDOWN` when the
   * replica closes. The abort itself does not release the lock.
   */
  readonly signal: AbortSignal;
}

/**
 * A {@link Lock} that is held until it is released. See `Replica.lock`.
 *
 * @experimental
 */
export interface ReleasableLock extends Lock {
  /** Releases the lock. Never rejects, and is idempotent. */
  release(): Promise<void>;
  /** Releases the lock at the end of an `await using` scope. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** Options for a {@link LockRunner}. */
export interface LockRunnerOptions {
  readonly server: ServerID;
  readonly table: LockTable;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** See `ReplicaLimits.lockRequests`. */
  readonly maxRequests: number;
  /** Applies a command to the table on all replicas, as `Replica.apply` does. */
  readonly apply: (command: LockCommand, timeout: Timeout) => Promise<unknown>;
}

/** A {@link LockCall} with its cancellation options. */
export interface HoldCall extends LockCall {
  /** Cancels the wait for the lock. */
  readonly signal: AbortSignal | undefined;
  /** What `close()` does with the callback: aborts its signal, or lets it finish. */
  readonly atClose: 'abort' | 'finish';
}

/** The result of waiting for a lock: a token, `null` if no lock was granted, or a failure. */
type WaitResult = { readonly token: number | null } | { readonly failure: unknown };

/** A caller of {@link LockRunner.hold}, tracked until both `settled` and `ended` resolve. */
interface Caller {
  readonly call: HoldCall;
  /** `null` while waiting. */
  result: WaitResult | null;
  /** Wakes the caller to check its result or try to start. */
  wake: () => void;
  /** Controls the lock's signal while the callback runs. */
  running: AbortController | null;
  /** Resolves when the callback has settled, or will never get the lock. */
  readonly settled: PromiseWithResolvers<void>;
  /** Resolves when the request has left the table. */
  readonly ended: PromiseWithResolvers<void>;
}

/** How long `close()` waits for releases. All replicas may close at once, leaving no quorum. */
const CLOSE_RELEASE_MS = 1000;
/** The delay after a rejected command, which prevents a busy retry loop. */
const RETRY_DELAY_MS = 100;
/** The maximum number of lock names logged when `close()` times out. */
const MAX_LOGGED_NAMES = 20;

/** Performs the effects of a {@link LockClient}: manages timers and promises, runs callbacks. */
export class LockRunner {
  readonly table: LockTable;
  readonly options: LockRunnerOptions;
  readonly #client: LockClient;
  readonly #detached = captureAsyncContext();
  readonly #callers = new Map<LockCall, Caller>();
  /** Keyed by lease ID, or by rejected command. */
  readonly #timers = new Map<string | LockCommand, TimerHandle>();
  readonly #stopped = new AbortController();
  #closeReason: Error | null = null;

  constructor(options: LockRunnerOptions) {
    this.options = options;
    this.table = options.table;
    this.#client = new LockClient(options.server, this.table, options.random);
    this.table.onChange = (id) => this.notify({ kind: 'changed', id });
  }

  /** True if this process neither holds nor waits for a lock. */
  get isIdle(): boolean {
    return this.#callers.size === 0;
  }

  /** Why no more requests are accepted; `null` before the replica closes. */
  get refusal(): Error | null {
    return this.#closeReason;
  }

  /**
   * Acquires a lock, and holds it until `callback` settles. The callback receives `null` if the
   * lock is unavailable or its job is done. Settles with the callback's outcome after the release.
   */
  async hold<T>(call: HoldCall, callback: (lock: Lock | null) => MaybePromise<T>): Promise<T> {
    if (call.signal?.aborted === true) throw call.signal.reason;
    const refusal = this.#closeReason ?? this.#capacityError();
    if (refusal !== null) throw refusal;
    const caller = this.#add(call);
    const stopWaiting = this.#limitWait(caller);
    this.notify({ kind: 'request', call });
    while (caller.result === null) {
      await new Promise<void>((resolve) => {
        caller.wake = resolve;
      });
      // No await between here and the callback: other code could block until the lease expires.
      this.notify({ kind: 'start', call });
    }
    stopWaiting();
    const { result } = caller;
    if ('token' in result && result.token !== null) {
      return await this.#run(caller, result.token, callback);
    }
    caller.settled.resolve();
    if ('failure' in result) throw result.failure;
    return await callback(null);
  }

  /** Returns a predicate that is true once the table reflects all requests and releases so far. */
  caughtUpPredicate(): () => boolean {
    const isInFlight = (call: LockCall): boolean => this.#client.isInFlight(call);
    const calls = [...this.#callers.keys()].filter(isInFlight);
    return () => !calls.some(isInFlight);
  }

  /** Passes an input to the client, and performs the resulting effects. */
  notify(input: LockInput): void {
    if (this.#stopped.signal.aborted) return;
    const effects = this.#client.step(input, this.options.clock.monotonicMs());
    this.#detached(() => {
      // Abort signals last, because their listeners may re-enter this method.
      for (const effect of effects) if (effect.kind !== 'lost') this.#perform(effect);
      for (const effect of effects) if (effect.kind === 'lost') this.#perform(effect);
    });
  }

  /** Rejects waiters, and waits up to `timeout` for running callbacks. See `Replica.close`. */
  async close(reason: Error, timeout: Timeout): Promise<void> {
    const { clock, logger } = this.options;
    this.#closeReason ??= reason;
    const callers = [...this.#callers.values()];
    for (const caller of callers) this.#fail(caller, reason);
    for (const { call, running } of callers) {
      if (call.atClose === 'abort') this.#detached(() => running?.abort(ownError(reason)));
    }
    const all = (what: 'settled' | 'ended') => Promise.all(callers.map((one) => one[what].promise));
    try {
      const closing = this.#stopped.signal;
      await withDeadline({ clock, closing, timeout, failure: 'jobs did not finish' }, () =>
        all('settled'),
      );
      await resolvesWithin(clock, CLOSE_RELEASE_MS, all('ended'));
    } catch {
      const running = callers.filter((caller) => caller.running !== null);
      const locks = running.slice(0, MAX_LOGGED_NAMES).map(({ call }) => call.name);
      const text = 'closing with jobs still running: their locks stay held until their ttl expires';
      if (running.length > 0 && !this.#stopped.signal.aborted) {
        logger.warn({ jobs: running.length, locks: locks.join(', ') }, text);
      }
    }
    this.#detached(() => this.stop(reason));
  }

  /** Rejects all waiters and aborts all signals. No further renewals or releases are sent. */
  stop(reason: Error): void {
    this.#closeReason ??= reason;
    this.#stopped.abort(reason);
    for (const timer of this.#timers.values()) timer.cancel();
    this.#timers.clear();
    for (const caller of [...this.#callers.values()]) {
      this.#fail(caller, reason);
      caller.running?.abort(ownError(reason));
      caller.ended.resolve();
    }
  }

  #capacityError(): Error | null {
    const { maxRequests } = this.options;
    if (this.#callers.size < maxRequests) return null;
    const text = `too many locks held or pending (limit: ${maxRequests})`;
    const cause = new RaftError('ERR_RESOURCE_EXHAUSTED', text);
    return wrapError('ERR_NOT_APPLIED', 'the lock was not requested', cause);
  }

  #add(call: HoldCall): Caller {
    const settled = Promise.withResolvers<void>();
    const ended = Promise.withResolvers<void>();
    const caller: Caller = { call, result: null, wake: () => {}, running: null, settled, ended };
    this.#callers.set(call, caller);
    void Promise.all([settled.promise, ended.promise]).then(() => this.#callers.delete(call));
    return caller;
  }

  /** Fails the wait on abort, or on timeout with `ifAvailable`. Returns a cleanup function. */
  #limitWait(caller: Caller): () => void {
    const { signal, ifAvailable } = caller.call;
    if (signal !== undefined) return onAbort(signal, () => this.#fail(caller, signal.reason));
    if (!ifAvailable) return () => {};
    const onTimeout = (): void => this.#fail(caller, availabilityTimeoutError(caller.call));
    const timer = this.options.clock.setTimer(DEFAULT_TIMEOUT_MS, onTimeout);
    return () => timer.cancel();
  }

  #setResult(caller: Caller, result: WaitResult): void {
    caller.result ??= result;
    caller.wake();
  }

  /** Rejects a caller that is still waiting. */
  #fail(caller: Caller, failure: unknown): void {
    if (caller.result !== null) return;
    this.#setResult(caller, { failure });
    this.notify({ kind: 'drop', call: caller.call });
  }

  async #run<T>(caller: Caller, token: number, run: (lock: Lock) => MaybePromise<T>): Promise<T> {
    const { call, settled, ended } = caller;
    const { name, mode, ttlMs } = call;
    const controller = new AbortController();
    caller.running = controller;
    try {
      return await run({ name, mode, token, signal: controller.signal });
    } catch (error) {
      throw thrownByCallback(error);
    } finally {
      caller.running = null;
      controller.abort(new RaftError('ERR_LOCK_LOST', `the lock ${describe(name)} was released`));
      this.notify({ kind: 'drop', call });
      settled.resolve();
      // Without a quorum, the caller continues while the release stays in flight.
      await resolvesWithin(this.options.clock, Math.min(ttlMs, DEFAULT_TIMEOUT_MS), ended.promise);
    }
  }

  #perform(effect: LockEffect): void {
    if (effect.kind === 'send') return this.#send(effect.command);
    if (effect.kind === 'timer') {
      const { lease, delayMs } = effect;
      return this.#setTimer(lease, delayMs, { kind: 'timer', lease });
    }
    const caller = this.#callers.get(effect.call);
    if (caller === undefined) return;
    switch (effect.kind) {
      case 'granted':
        return caller.wake();
      case 'started':
        return this.#setResult(caller, { token: effect.token });
      case 'refused':
        return this.#setResult(caller, effect.error ? { failure: effect.error } : { token: null });
      case 'lost':
        if (caller.running?.signal.aborted === false)
          caller.running.abort(lockLostError(effect.call));
        return;
      case 'ended':
        return caller.ended.resolve();
    }
  }

  #send(command: LockCommand): void {
    const completed = (outcome: CommandOutcome): LockInput => {
      return { kind: 'completed', command, outcome };
    };
    this.options.apply(command, 0).then(
      (response) => this.notify(completed({ kind: 'applied', response })),
      (thrown: unknown) => {
        const error = asError(thrown);
        if (hasCode(error, 'ERR_OUTCOME_UNKNOWN'))
          return this.notify(completed({ kind: 'unknown' }));
        this.#setTimer(command, RETRY_DELAY_MS, completed({ kind: 'not-applied', error }));
      },
    );
  }

  #setTimer(key: string | LockCommand, delayMs: number | null, input: LockInput): void {
    this.#timers.get(key)?.cancel();
    this.#timers.delete(key);
    if (delayMs === null || this.#stopped.signal.aborted) return;
    const fire = (): void => {
      this.#timers.delete(key);
      this.notify(input);
    };
    this.#timers.set(key, this.options.clock.setTimer(delayMs, fire));
  }
}

/** Creates the abort reason for a lock that was not renewed in time. */
export function lockLostError({ name, ttlMs }: LockCall): RaftError {
  const what = `the lock ${describe(name)} was not renewed in time, so another process may hold it`;
  const why = 'this process was blocked, paused, partitioned or lagging';
  return new RaftError('ERR_LOCK_LOST', `${what}: ${why}. Its ttl is ${ttlMs} ms`);
}

function availabilityTimeoutError({ name }: LockCall): RaftError {
  const text = `no quorum confirmed within ${DEFAULT_TIMEOUT_MS} ms whether ${describe(name)} is available`;
  return new RaftError('ERR_TIMEOUT', text);
}
