import { promises as dns, type LookupAddress } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { onAbort } from '../../internal/abort.ts';
import { newDeferred } from '../../internal/deferred.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { setBounded } from '../../internal/set-bounded.ts';
import { poolThreads } from '../../internal/thread-pool.ts';
import { type Clock, systemClock } from '../../internal/time/clock.ts';
import { asError, hasCode } from '../../raft/errors.ts';
import { splitHostPort } from './socket-address.ts';

/** How long a caller waits for a lookup before falling back to cached addresses. */
const CACHE_FALLBACK_MS = 200;
/** Maximum number of cached names. */
const MAX_CACHED_NAMES = 1000;
/** In a smaller pool, a prefetch that hangs could delay a dial or a log write. */
const MIN_PREFETCH_POOL_THREADS = 4;

/** The system resolver, which blocks a thread until it returns and cannot be canceled. */
type SystemLookup = (name: string) => Promise<LookupAddress[]>;

/** One lookup, shared by all callers that want the same name. */
interface SharedLookup {
  readonly result: Promise<LookupAddress[]>;
  /** A queued lookup is skipped if all of these signals have aborted before its turn. */
  readonly signals: Set<AbortSignal>;
}

/**
 * Resolves hostnames one at a time. Each lookup blocks a libuv pool thread, for ten seconds or more
 * if DNS is unresponsive. Log writes use the same pool, so concurrent lookups for a few dead
 * members would stall all writes. Falls back to cached addresses if a lookup is slow or fails.
 * Prefetches have a second queue, so that a dial does not queue behind a dead member's name.
 */
export class HostLookup {
  readonly #system: SystemLookup;
  readonly #clock: Clock;
  readonly #lookups = new Map<string, SharedLookup>();
  readonly #cache = new Map<string, LookupAddress[]>();
  /** Resolves when the last queued lookup finishes. */
  #queue: Promise<unknown> = Promise.resolve();
  #prefetchQueue: Promise<void> = Promise.resolve();

  constructor(
    system: SystemLookup = (name) => dns.lookup(name, { all: true }),
    clock: Clock = systemClock,
  ) {
    this.#system = system;
    this.#clock = clock;
  }

  /** The `lookup` option for a socket. See {@link HostLookup.find} for the signals. */
  forSocket(signal: AbortSignal, refreshSignal: AbortSignal): LookupFunction {
    return (name, options, callback) => {
      this.find(name, signal, refreshSignal).then(
        (found) => {
          const [first] = found;
          if (options.all === true) callback(null, found);
          else callback(null, first?.address ?? '', first?.family);
        },
        (error) => callback(asError(error), ''),
      );
    };
  }

  /**
   * Resolves a hostname to one or more addresses, or rejects with the system error.
   *
   * @param signal cancels the call
   * @param refreshSignal keeps the queued lookup of a cached name alive after `signal` aborts,
   *   because the cached address may be stale
   */
  async find(name: string, signal: AbortSignal, refreshSignal = signal): Promise<LookupAddress[]> {
    signal.throwIfAborted();
    const lookup = this.#lookups.get(name) ?? this.#enqueue(name);
    lookup.signals.add(signal);
    const outcome = newDeferred<LookupAddress[]>();
    lookup.result.then(outcome.resolve, outcome.reject);
    // The lookup continues after this timer fires, refreshing the cache for later callers.
    const cached = this.#cache.get(name);
    if (cached !== undefined) lookup.signals.add(refreshSignal);
    const timer = cached && this.#clock.setTimer(CACHE_FALLBACK_MS, () => outcome.resolve(cached));
    const stopWaiting = onAbort(signal, () => {
      outcome.reject(new RaftError('ERR_DIAL', `lookup ${name}: operation was canceled`));
    });
    return await outcome.promise.finally(() => {
      stopWaiting();
      timer?.cancel();
    });
  }

  /** Refreshes the cache for the hostname in `address`, unless `signal` is aborted first. */
  async prefetch(address: string, signal: AbortSignal): Promise<void> {
    const { host } = splitHostPort(address);
    if (isIP(host) !== 0 || poolThreads() < MIN_PREFETCH_POOL_THREADS) return;
    this.#prefetchQueue = this.#prefetchQueue.then(async () => {
      if (signal.aborted || this.#lookups.has(host)) return;
      const lookup = this.#startAfter(Promise.resolve(), host);
      lookup.signals.add(signal);
      await lookup.result.catch(() => {});
    });
    await this.#prefetchQueue;
  }

  #enqueue(name: string): SharedLookup {
    const lookup = this.#startAfter(this.#queue, name);
    this.#queue = lookup.result.catch(() => {});
    return lookup;
  }

  #startAfter(previous: Promise<unknown>, name: string): SharedLookup {
    const result = previous.then(async () => {
      try {
        return [...lookup.signals].every(({ aborted }) => aborted) ? [] : await this.#query(name);
      } finally {
        this.#lookups.delete(name);
      }
    });
    const lookup: SharedLookup = { result, signals: new Set() };
    this.#lookups.set(name, lookup);
    return lookup;
  }

  async #query(name: string): Promise<LookupAddress[]> {
    try {
      const found = await this.#system(name);
      setBounded(this.#cache, name, found, MAX_CACHED_NAMES);
      return found;
    } catch (error) {
      // Only ENOTFOUND is authoritative; keep the cached addresses on any other error.
      if (hasCode(error, 'ENOTFOUND')) this.#cache.delete(name);
      const cached = this.#cache.get(name);
      if (cached === undefined) throw error;
      return cached;
    }
  }
}

/** A process-wide instance, because the thread pool is process-wide. */
export const hostLookup = new HostLookup();
