import { onAbort } from '../../internal/abort.ts';
import { newDeferred } from '../../internal/deferred.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Clock, TimerHandle } from '../../internal/time/clock.ts';
import { isWithin } from '../../internal/time/wait.ts';
import { asError } from '../../raft/errors.ts';
import { abortedBy, type Timeout } from '../../raft/timeout.ts';
import type { LockCommand, LockTable } from './lock-table.ts';

/** Options of `replica.lock`. */
export interface LockOptions {
  /**
   * How long the lock stays when its holder has died, in milliseconds, from 1000 to 86,400,000 (a
   * day). Default: 10,000.
   */
  readonly ttl?: number;
  /** Stops waiting for the lock. */
  readonly signal?: AbortSignal;
}

/** Options of `replica.once`. */
export interface OnceOptions {
  /**
   * What happens when the process dies in the middle of the job: another one runs it `again`, so it
   * runs at least once, or they `leave` it, so it runs at most once. Default: `again`.
   */
  readonly interrupted?: 'again' | 'leave';
  /**
   * How long the replicas remember that it is done, in milliseconds, at least. Default: 30 days.
   */
  readonly keep?: number;
}

/** A lock that this process holds until it releases it or cannot renew it. */
export interface Lock {
  /**
   * A fencing token: every later holder of any lock has a higher one. Send it along with each write
   * to another system, and let that refuse lower ones than it has seen: then a process that was
   * paused cannot write any more after somebody else.
   */
  readonly token: number;
  /** Aborted when the lock may be lost, and after its release: stop the work then. */
  readonly signal: AbortSignal;
  /** Gives the lock to the next one. */
  release(): Promise<void>;
  /** Releases the lock when the block ends that declared it with `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** What {@link Locks} need. */
export interface LocksOptions {
  readonly table: LockTable;
  readonly clock: Clock;
  /** Applies a command to the table on all replicas. */
  readonly apply: (command: LockCommand, timeout: Timeout) => Promise<unknown>;
  readonly clusterID: () => string;
}

const DEFAULT_TTL_MS = 10_000;
const MIN_TTL_MS = 1000;
/** Nobody can free the lock of a holder that has died. */
const MAX_TTL_MS = 24 * 3_600_000;
const KEEP_MS = 30 * 24 * 3_600_000;
const RETRY_MS = 100;
const RELEASE_TIMEOUT_MS = 500;

/** The locks that this process holds or waits for. */
export class Locks {
  readonly #options: LocksOptions;
  readonly #closing = new AbortController();
  readonly #held = new Set<OwnLock>();
  /** Requests for locks that are under way; each ends after a lock that came too late is free. */
  readonly #asking = new Set<Promise<void>>();
  /** When this replica last learned that a job was finished. */
  #finishedMs: number;

  constructor(options: LocksOptions) {
    const { table, clock } = options;
    this.#options = options;
    this.#finishedMs = clock.monotonicMs();
    table.jobTime.onTick = () => {
      this.#finishedMs = clock.monotonicMs();
    };
  }

  /** Waits for a lock. See `Replica.lock`. */
  async acquire(name: string, options: LockOptions): Promise<Lock> {
    const lock = await this.#obtain(name, options);
    if (lock !== null) return lock;
    throw new RaftError('ERR_INVALID_ARGUMENT', `${name} is the name of a job that is done`);
  }

  /** Runs a job once in the whole cluster. See `Replica.once`. */
  async once<T>(
    name: string,
    job: (signal: AbortSignal, token: number) => Promise<T>,
    { interrupted = 'again', keep = KEEP_MS }: OnceOptions,
  ): Promise<T | undefined> {
    const { apply, clock, table } = this.#options;
    const finish = `once/${name}`;
    const record = async ({ token }: Lock): Promise<boolean> => {
      const elapsedMs = clock.monotonicMs() - this.#finishedMs;
      const time = { tick: table.jobTime.nextTick, elapsedMs };
      return (await apply({ finish, token, keepMs: keep, time }, DEFAULT_TTL_MS)) === true;
    };
    for (;;) {
      const lock = await this.#obtain(finish, {});
      if (lock === null) return undefined;
      try {
        // If this process was paused here, another one may have begun.
        if (interrupted === 'leave' && !(await record(lock))) continue;
        const result = await job(lock.signal, lock.token);
        if (interrupted === 'again') await record(lock);
        return result;
      } finally {
        await lock.release();
      }
    }
  }

  /** The lock, or `null` when its job is done. */
  async #obtain(name: string, options: LockOptions): Promise<Lock | null> {
    const { ttl = DEFAULT_TTL_MS, signal } = options;
    if (!(ttl >= MIN_TTL_MS && ttl <= MAX_TTL_MS)) {
      const text = `ttl must be from ${MIN_TTL_MS} to ${MAX_TTL_MS}, got ${ttl}`;
      throw new RaftError('ERR_INVALID_ARGUMENT', text);
    }
    const closing = this.#closing.signal;
    const stop = signal === undefined ? closing : AbortSignal.any([closing, signal]);
    for (;;) {
      if (stop.aborted) throw stop === closing ? asError(stop.reason) : abortedBy(stop);
      const lock = await this.#try(name, ttl, stop);
      if (lock === 'done') return null;
      if (lock !== null) return lock;
    }
  }

  /** Runs a job while this process has a lock. See `Replica.whileLeader`. */
  async whileHeld<T>(
    name: string,
    job: (signal: AbortSignal, token: number) => Promise<T>,
  ): Promise<T | undefined> {
    while (!this.#closing.signal.aborted) {
      let lock: Lock;
      try {
        lock = await this.acquire(name, {});
      } catch (error) {
        if (this.#closing.signal.aborted) return undefined;
        throw error;
      }
      try {
        const result = await job(lock.signal, lock.token);
        if (!lock.signal.aborted) return result;
      } catch (error) {
        if (!lock.signal.aborted) throw error;
      } finally {
        await lock.release();
      }
    }
    return undefined;
  }

  /**
   * Releases all locks, also those that it is about to get, so that others need not wait until they
   * end.
   */
  async close(): Promise<void> {
    this.#closing.abort(new RaftError('ERR_RAFT_SHUTDOWN', 'this replica is closed'));
    const released = Array.from(this.#held, (lock) => lock.release());
    const all = Promise.all([...released, ...this.#asking]);
    await isWithin(this.#options.clock, RELEASE_TIMEOUT_MS, all);
  }

  /** Asks once; `null` when the lock must be asked for again. */
  async #try(name: string, ttlMs: number, stop: AbortSignal): Promise<Lock | 'done' | null> {
    const { apply, clock, table } = this.#options;
    let sentMs = clock.monotonicMs();
    try {
      const token = await this.#ask(name, ttlMs, stop);
      if (token === 'done') return token;
      if (typeof token !== 'number') {
        await this.#wait(stop, (run) => table.whenFree(name, run));
        return null;
      }
      // It took long, so a part of the time may be over.
      if (clock.monotonicMs() - sentMs > ttlMs / 3) {
        sentMs = clock.monotonicMs();
        const isOurs = await apply({ renew: name, token, ttlMs }, { timeout: ttlMs / 3 });
        if (isOurs !== true) return null;
      }
      const held: OwnLock = new OwnLock(this.#options, { name, token, ttlMs, sentMs }, () => {
        this.#held.delete(held);
      });
      this.#held.add(held);
      if (this.#closing.signal.aborted) await held.release();
      return held;
    } catch {
      await this.#wait(stop, (run) => {
        const timer = clock.setTimer(RETRY_MS, run);
        return () => timer.cancel();
      });
      return null;
    }
  }

  /** The answer of the table. A lock that comes after the caller gave up is released at once. */
  #ask(name: string, ttlMs: number, stop: AbortSignal): Promise<unknown> {
    const { apply, clusterID } = this.#options;
    const cluster = clusterID();
    if (cluster === '') {
      // A backup of the locks must name its cluster, so that another one gives higher tokens.
      return Promise.reject(new RaftError('ERR_NOT_STARTED', 'the cluster has no ID yet'));
    }
    const { promise, resolve, reject } = newDeferred<unknown>();
    const stopListening = onAbort(stop, () => reject(abortedBy(stop)));
    const answered = async (token: unknown): Promise<void> => {
      stopListening();
      if (!stop.aborted) resolve(token);
      else if (typeof token === 'number') await apply({ release: name, token }, RELEASE_TIMEOUT_MS);
    };
    const asking: Promise<void> = apply({ acquire: name, ttlMs, cluster }, ttlMs)
      .then(answered)
      .catch((error: unknown) => {
        stopListening();
        reject(error);
      })
      .finally(() => this.#asking.delete(asking));
    this.#asking.add(asking);
    return promise;
  }

  /** Waits for one call of what `listen` is given, or until `stop` is aborted. */
  async #wait(stop: AbortSignal, listen: (run: () => void) => () => void): Promise<void> {
    if (stop.aborted) return;
    const { promise, resolve } = newDeferred<void>();
    const ends = [listen(resolve), onAbort(stop, resolve)];
    await promise;
    for (const end of ends) end();
  }
}

/** What is known of a lock when this process gets it. */
interface Grant {
  readonly name: string;
  readonly token: number;
  readonly ttlMs: number;
  /** When the request for it was sent: from then on the time counts. */
  readonly sentMs: number;
}

/** A lock of this process: renews it, and gives up when two thirds of its time are over. */
class OwnLock implements Lock {
  readonly token: number;
  readonly #options: LocksOptions;
  readonly #grant: Grant;
  readonly #ended: () => void;
  readonly #lost = new AbortController();
  #limit: TimerHandle | null = null;
  #renewal: TimerHandle | null = null;

  constructor(options: LocksOptions, grant: Grant, ended: () => void) {
    this.#options = options;
    this.#grant = grant;
    this.#ended = ended;
    this.token = grant.token;
    this.#extend(grant.sentMs);
    this.#plan(grant.ttlMs / 3);
  }

  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  async release(): Promise<void> {
    if (this.#lost.signal.aborted) return;
    this.#end('the lock was released');
    const { name, token } = this.#grant;
    // When this fails, the lock ends by itself.
    await this.#options.apply({ release: name, token }, RELEASE_TIMEOUT_MS).catch(() => {});
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** The lock was renewed by a request that was sent at this time. */
  #extend(sentMs: number): void {
    const { clock } = this.#options;
    const { name, ttlMs } = this.#grant;
    this.#limit?.cancel();
    const leftMs = sentMs + (ttlMs * 2) / 3 - clock.monotonicMs();
    this.#limit = clock.setTimer(leftMs, () => {
      this.#end(`the lock ${name} could not be renewed in time`);
    });
  }

  #plan(delayMs: number): void {
    const { apply, clock } = this.#options;
    const { name, token, ttlMs } = this.#grant;
    this.#renewal = clock.setTimer(delayMs, () => {
      const sentMs = clock.monotonicMs();
      apply({ renew: name, token, ttlMs }, ttlMs / 3).then(
        (isOurs) => {
          if (this.#lost.signal.aborted) return;
          if (isOurs !== true) return this.#end(`somebody else may have the lock ${name}`);
          this.#extend(sentMs);
          this.#plan(ttlMs / 3);
        },
        () => {
          if (!this.#lost.signal.aborted) this.#plan(RETRY_MS);
        },
      );
    });
  }

  #end(reason: string): void {
    this.#limit?.cancel();
    this.#renewal?.cancel();
    this.#ended();
    this.#lost.abort(new RaftError('ERR_LOCK_LOST', reason));
  }
}
