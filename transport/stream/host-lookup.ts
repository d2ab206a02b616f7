import { promises as dns, type LookupAddress } from 'node:dns';
import { isIP, type LookupFunction, SocketAddress } from 'node:net';
import { onAbort } from '../../internal/abort.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { setBounded } from '../../internal/set-bounded.ts';
import { poolThreads } from '../../internal/thread-pool.ts';
import { type Clock, systemClock } from '../../internal/time/clock.ts';
import { asError, hasCause, hasCode } from '../../raft/errors.ts';
import type { ResolveOptions } from '../../raft/ports/transport.ts';
import { systemSearchDomains } from './search-domains.ts';
import { joinHostPort, splitHostPort } from './socket-address.ts';

/** How long a caller waits for a lookup before falling back to cached addresses. */
const CACHE_FALLBACK_MS = 200;
/** A lookup that takes this long has waited for a name server's timeout, which is 1 s or more. */
const SLOW_MS = 900;
/** Maximum number of cached names. */
const MAX_CACHED_NAMES = 1000;
/** In a smaller pool, a second lookup that hangs could delay a dial or a log write. */
const MIN_SPARE_POOL_THREADS = 4;

/** The system resolver, which blocks a thread until it returns and cannot be canceled. */
type SystemLookup = (name: string) => Promise<LookupAddress[]>;

/** One lookup, shared by all callers that want the same name. */
interface SharedLookup {
  readonly name: string;
  readonly result: PromiseWithResolvers<LookupAddress[]>;
  /** A queued lookup is skipped if all of these signals have aborted before its turn. */
  readonly signals: Set<AbortSignal>;
  /** The system's error, if the lookup failed. The result may still be the cached addresses. */
  error?: Error;
}

function isWanted({ signals }: SharedLookup): boolean {
  return [...signals].some(({ aborted }) => !aborted);
}

/** Returns the standard spelling of an IP address. */
function normalizeIP(ip: string): string {
  return isIP(ip) === 6 && !ip.includes('%')
    ? new SocketAddress({ address: ip, family: 'ipv6' }).address
    : ip;
}

/**
 * True if a name server answers that `name` has no address. ENOTFOUND from the system resolver does
 * not prove that: it also reports an outage if nsswitch.conf lists another source after `dns`. This
 * query needs no thread.
 */
async function isDeletedFromDNS(name: string): Promise<boolean> {
  try {
    await new dns.Resolver({ timeout: 1000, tries: 1 }).resolve4(name);
    return false;
  } catch (error) {
    return hasCause(error, ['ENOTFOUND', 'ENODATA']);
  }
}

/**
 * Resolves hostnames, and falls back to their last addresses if a lookup is slow or fails.
 *
 * A lookup blocks a libuv pool thread, for ten seconds or more if DNS is unresponsive, and the whole
 * process has two such threads by default. Dials therefore take turns on one thread. The spare one
 * serves prefetches, and the dials that have no address to fall back on. A name that was slow does
 * not take it while the first is busy. `host-lookup.test.ts` lists the requirements.
 *
 * Dials go oldest first, because any priority could starve the refresh that finds a moved server. A
 * cached name may not use the spare thread, because a dead member looks like one that has moved.
 */
export class HostLookup {
  readonly #system: SystemLookup;
  readonly #clock: Clock;
  readonly #isDeleted: (name: string) => Promise<boolean>;
  readonly #searchDomains: () => string[];
  readonly #cache = new Map<string, LookupAddress[]>();
  /** Whether each name's last lookup was slow. */
  readonly #wasSlow = new Map<string, boolean>();
  /** The lookups that are queued or running. */
  readonly #lookups = new Map<string, SharedLookup>();
  /** The queues, oldest first. A lookup is in at most one. */
  readonly #dials = new Set<SharedLookup>();
  readonly #prefetches = new Set<SharedLookup>();
  readonly #isBusy = { main: false, spare: false };

  constructor(
    system: SystemLookup = (name) => dns.lookup(name, { all: true }),
    clock: Clock = systemClock,
    isDeleted = isDeletedFromDNS,
    searchDomains = systemSearchDomains,
  ) {
    this.#system = system;
    this.#clock = clock;
    this.#isDeleted = isDeleted;
    this.#searchDomains = searchDomains;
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
  find(name: string, signal: AbortSignal, refreshSignal = signal): Promise<LookupAddress[]> {
    return this.#find(name, { signal, isFresh: false }, refreshSignal);
  }

  /** Resolves `host:port` to each distinct `ip:port`. Rejects as {@link HostLookup.find} does. */
  async findAll(address: string, options: ResolveOptions, refreshSignal: AbortSignal) {
    const { host, port } = splitHostPort(address);
    if (isIP(host) !== 0) return [joinHostPort(normalizeIP(host), port)];
    // As in a dial, an empty host means this machine.
    const found = await this.#find(host || 'localhost', options, refreshSignal);
    // The resolver drops the zone of a link-local address, without which it cannot be dialed.
    const ips = found.map((one) => normalizeIP(one.address)).filter((ip) => !/^fe80:/.test(ip));
    return Array.from(new Set(ips), (ip) => joinHostPort(ip, port));
  }

  /** Refreshes the cache for the hostname in `address`, unless `signal` is aborted first. */
  async prefetch(address: string, signal: AbortSignal): Promise<void> {
    const { host } = splitHostPort(address);
    if (isIP(host) !== 0 || poolThreads() < MIN_SPARE_POOL_THREADS) return;
    await this.#request(host, this.#prefetches, signal).result.promise.catch(() => {});
  }

  async #find(name: string, { signal, isFresh }: ResolveOptions, refreshSignal: AbortSignal) {
    signal.throwIfAborted();
    const lookup = this.#request(name, this.#dials, signal);
    const outcome = Promise.withResolvers<LookupAddress[]>();
    lookup.result.promise.then(outcome.resolve, outcome.reject);
    // The lookup continues after this timer fires, refreshing the cache for later callers.
    const cached = isFresh ? undefined : this.#cache.get(name);
    if (cached !== undefined) lookup.signals.add(refreshSignal);
    const timer = cached && this.#clock.setTimer(CACHE_FALLBACK_MS, () => outcome.resolve(cached));
    const stopWaiting = onAbort(signal, () => {
      outcome.reject(new RaftError('ERR_DIAL', `lookup ${name}: operation was canceled`));
    });
    const found = await outcome.promise.finally(() => {
      stopWaiting();
      timer?.cancel();
    });
    if (isFresh && lookup.error !== undefined) throw lookup.error;
    return found;
  }

  /** Joins the lookup of `name`, or adds one to `queue`. A dial takes over a queued prefetch. */
  #request(name: string, queue: Set<SharedLookup>, signal: AbortSignal): SharedLookup {
    const shared = this.#lookups.get(name);
    const lookup = shared ?? { name, result: Promise.withResolvers(), signals: new Set() };
    if (shared === undefined || this.#prefetches.delete(shared)) queue.add(lookup);
    this.#lookups.set(name, lookup);
    lookup.signals.add(signal);
    this.#startNext();
    return lookup;
  }

  #startNext(): void {
    for (const lookup of [...this.#dials, ...this.#prefetches]) {
      if (isWanted(lookup)) continue;
      this.#dequeue(lookup);
      this.#lookups.delete(lookup.name);
      lookup.result.resolve([]);
    }
    const [oldest] = this.#dials;
    if (oldest !== undefined && !this.#isBusy.main) void this.#run(oldest, 'main');
    if (this.#isBusy.spare || poolThreads() < MIN_SPARE_POOL_THREADS) return;
    const uncached = [...this.#dials].filter(({ name }) => !this.#cache.has(name));
    const next = [...uncached, ...this.#prefetches].find(
      ({ name }) => !(this.#isBusy.main && this.#wasSlow.get(name)),
    );
    if (next !== undefined) void this.#run(next, 'spare');
  }

  #dequeue(lookup: SharedLookup): void {
    this.#dials.delete(lookup);
    this.#prefetches.delete(lookup);
  }

  async #run(lookup: SharedLookup, thread: 'main' | 'spare'): Promise<void> {
    const { name, result } = lookup;
    this.#dequeue(lookup);
    try {
      const found = await this.#query(name, thread);
      setBounded(this.#cache, name, found, MAX_CACHED_NAMES);
      result.resolve(found);
    } catch (error) {
      lookup.error = asError(error);
      // A deleted name's address may pass to an empty server, which would follow our leader.
      const mayBeDeleted = this.#cache.has(name) && hasCode(error, 'ENOTFOUND');
      if (mayBeDeleted && isWanted(lookup) && (await this.#isDeletedEverywhere(name)))
        this.#cache.delete(name);
      const cached = this.#cache.get(name);
      if (cached === undefined) result.reject(lookup.error);
      else result.resolve(cached);
    }
    this.#lookups.delete(name);
  }

  /** The system resolver completes a name with the search domains, but a direct query does not. */
  async #isDeletedEverywhere(name: string): Promise<boolean> {
    const domains = name.endsWith('.') ? [] : this.#searchDomains();
    const names = [name, ...domains.map((domain) => `${name}.${domain}`)];
    return (await Promise.all(names.map((one) => this.#isDeleted(one)))).every(Boolean);
  }

  async #query(name: string, thread: 'main' | 'spare'): Promise<LookupAddress[]> {
    const startMs = this.#clock.monotonicMs();
    this.#isBusy[thread] = true;
    try {
      return await this.#system(name);
    } finally {
      const isSlow = this.#clock.monotonicMs() - startMs >= SLOW_MS;
      setBounded(this.#wasSlow, name, isSlow, MAX_CACHED_NAMES);
      this.#isBusy[thread] = false;
      this.#startNext();
    }
  }
}

/** A process-wide instance, because the thread pool is process-wide. */
export const hostLookup = new HostLookup();
