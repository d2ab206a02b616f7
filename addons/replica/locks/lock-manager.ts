import type { MaybePromise, ServerID, Timeout } from '../../../index.ts';
import { assertOptions, throwInvalid } from '../../../internal/checks.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { rejectNextTurn } from '../../../internal/time/next-turn.ts';
import { readTimeout } from '../../forwarding/call-timeout.ts';
import type { LockMode } from './lock-command.ts';
import { type LockRequestOptions, parseLockCall } from './lock-options.ts';
import type { Lock, LockRunner } from './lock-runner.ts';

/**
 * Describes a held lock or a pending request.
 *
 * @experimental
 */
export interface LockInfo {
  /** The lock name. Jobs use `-singleton/NAME`, `-once/NAME` and `-keep/NUMBER`. */
  name: string;
  /** The lock mode. */
  mode: LockMode;
  /** The `id` of the requesting replica. */
  clientId: ServerID;
}

/**
 * The result of {@link LockManager.query}. Both lists are in request order.
 *
 * @experimental
 */
export interface LockManagerSnapshot {
  /** The locks that are held. */
  held: LockInfo[];
  /** The requests that are waiting. */
  pending: LockInfo[];
}

/**
 * Provides distributed locks through the `LockManager` interface (`navigator.locks`) of the
 * [Web Locks API](https://w3c.github.io/web-locks/). `docs/replicas/distributed-locks.md` lists the differences.
 *
 * @experimental
 */
export interface LockManager {
  /**
   * Acquires a lock, and holds it until `callback` settles. Requests from all replicas are granted
   * in the order in which they reach the log.
   *
   * @param name up to 1024 characters, not beginning with `-`
   * @returns the callback's result or error, once the lock is released. Without a quorum, it waits
   *   for the release for at most `ttl` or 10 seconds, whichever is less. Rejects with a
   *   `TypeError` (code `ERR_INVALID_ARGUMENT`) or a `NotSupportedError` for invalid arguments,
   *   `ERR_NOT_APPLIED` if too many requests or commands are pending, or `ERR_RAFT_SHUTDOWN`
   *
   * @example
   * ```ts
   * import { mkdtemp } from 'node:fs/promises';
   * import { replicatedMap, startReplica } from 'quorate/replica';
   *
   * const counts = replicatedMap<string, number>();
   * const place = { cluster: 'invoices', id: 'a', peers: { a: '127.0.0.1:7411' } };
   * const replica = await startReplica({ ...place, data: await mkdtemp('demo-'), machine: counts });
   * await replica.init(); // for this temporary data only: never at a server's startup
   * const nextInvoice = () =>
   *   replica.locks.request('invoices', async (lock) => {
   *     const number = (counts.get('invoices') ?? 0) + 1;
   *     await replica.apply({ set: ['invoices', number] }, { lock });
   *     return number;
   *   });
   * console.log(await Promise.all([nextInvoice(), nextInvoice()]));
   * await replica.close();
   * ```
   * ```text
   * [ 1, 2 ]
   * ```
   */
  request<T>(name: string, callback: (lock: Lock) => MaybePromise<T>): Promise<T>;
  /** Acquires a lock with options. Also rejects with `signal.reason` if aborted while waiting. */
  request<T>(
    name: string,
    options: LockRequestOptions & { readonly ifAvailable?: false | undefined },
    callback: (lock: Lock) => MaybePromise<T>,
  ): Promise<T>;
  /**
   * With `ifAvailable`, passes `null` to the callback if the request would have to wait. Also
   * rejects with `ERR_TIMEOUT` if no quorum responds within 10 seconds.
   */
  request<T>(
    name: string,
    options: LockRequestOptions,
    callback: (lock: Lock | null) => MaybePromise<T>,
  ): Promise<T>;

  /**
   * Lists the held locks and pending requests across the cluster. The result is linearizable, and
   * reflects all requests and releases that this process made before the call.
   *
   * @param timeout as for `Replica.apply`
   * @returns rejects as `Replica.sync` does
   */
  query(timeout?: Timeout): Promise<LockManagerSnapshot>;
}

/** Waits like `Replica.sync`, and then until `isReached` returns true. */
export type SyncUntil = (timeout: Timeout, isReached: () => boolean) => Promise<void>;

/** Creates the public `replica.locks` API. */
export function newLockManager(locks: LockRunner, syncUntil: SyncUntil): LockManager {
  const fail = (error: unknown): Promise<never> => rejectNextTurn(locks.options.clock, error);
  return {
    async request<T>(name: string, ...rest: unknown[]): Promise<T> {
      try {
        const { call, callback } = parseRequestArguments(name, rest);
        return await locks.hold<T>(call, (lock) => callback(lock));
      } catch (error) {
        return await fail(error);
      }
    },
    async query(timeout) {
      try {
        await syncUntil(readTimeout(timeout), locks.caughtUpPredicate());
      } catch (error) {
        return await fail(error);
      }
      const found: LockManagerSnapshot = { held: [], pending: [] };
      for (const { name, mode, server, token } of locks.table.list()) {
        (token === null ? found.pending : found.held).push({ name, mode, clientId: server });
      }
      return found;
    },
  };
}

const OPTIONS = ['mode', 'ifAvailable', 'signal', 'ttl', 'steal'] as const;

/** Validates the arguments of `request`. As in Web Locks, invalid ones throw a `TypeError`. */
function parseRequestArguments(name: unknown, rest: readonly unknown[]) {
  const [options = {}, callback] = rest.length < 2 ? [undefined, rest[0]] : rest;
  try {
    if (typeof callback !== 'function') throwInvalid('the last argument', 'a function', callback);
    return {
      call: parseLockCall('', name, assertOptions('options', options ?? {}, OPTIONS)),
      callback,
    };
  } catch (error) {
    if (!(error instanceof RaftError)) throw error;
    throw Object.assign(new TypeError(error.message), { code: error.code });
  }
}
