import { promises as dns, type LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { type Deferred, newDeferred } from '../../internal/deferred.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { type Clock, systemClock, type TimerHandle } from '../../internal/time/clock.ts';
import { asError, hasCode } from '../../raft/errors.ts';
import { askNameServers } from './name-servers.ts';

/** After this time a lookup is slow, and a second way is tried in parallel. */
export const SLOW_MS = 200;
/** Maximum number of names whose addresses are kept. */
const MAX_KNOWN = 1000;

/** The two ways to look up a name. */
export interface NameSources {
  /** The system's lookup, which uses a thread until it ends and cannot be cancelled. */
  system(name: string): Promise<LookupAddress[]>;
  /** A lookup without a thread, which can be cancelled. Empty if the name is unknown. */
  direct(name: string, signal: AbortSignal): Promise<LookupAddress[]>;
}

const sourcesOfNode: NameSources = {
  system: (name) => dns.lookup(name, { all: true }),
  direct: askNameServers,
};

/** One lookup, shared by all callers that want the same name. */
interface SharedLookup {
  readonly name: string;
  readonly result: Deferred<LookupAddress[]>;
  readonly direct: AbortController;
  /** Fires when the lookup is slow. */
  timer: TimerHandle | null;
  waiting: number;
}

/**
 * Finds the addresses of hosts. Node has few threads for lookups, for the whole process, and a name
 * without an answer can block one for more than ten seconds: a few dead members could prevent
 * connections to the others. So this class uses at most one thread, for one name at a time. Names
 * that have to wait or are slow are also looked up without a thread. Until there is an answer, the
 * last known addresses are used.
 */
export class HostLookup {
  readonly #sources: NameSources;
  readonly #clock: Clock;
  readonly #lookups = new Map<string, SharedLookup>();
  readonly #known = new Map<string, LookupAddress[]>();
  /** Lookups that wait for the thread. */
  readonly #queue = new Set<SharedLookup>();
  /** The lookup that uses the thread. */
  #running: SharedLookup | null = null;
  #isRunningSlow = false;

  constructor(sources: NameSources = sourcesOfNode, clock: Clock = systemClock) {
    this.#sources = sources;
    this.#clock = clock;
  }

  /** The `lookup` option for a socket. Aborting `signal` cancels the lookup. */
  forSocket(signal: AbortSignal): LookupFunction {
    return (name, options, callback) => {
      this.find(name, signal).then(
        (found) => {
          const [first] = found;
          if (options.all === true) callback(null, found);
          else callback(null, first?.address ?? '', first?.family);
        },
        (error) => callback(asError(error), ''),
      );
    };
  }

  /** The addresses of a host, at least one. Rejects with the system's error. */
  async find(name: string, signal: AbortSignal): Promise<LookupAddress[]> {
    const lookup = this.#lookups.get(name) ?? this.#begin(name);
    lookup.waiting += 1;
    const leave = (): void => {
      lookup.waiting -= 1;
      if (lookup.waiting === 0 && lookup !== this.#running) this.#giveUp(lookup);
    };
    signal.addEventListener('abort', leave, { once: true });
    try {
      return await lookup.result.promise;
    } finally {
      signal.removeEventListener('abort', leave);
    }
  }

  #begin(name: string): SharedLookup {
    const direct = new AbortController();
    const lookup: SharedLookup = { name, result: newDeferred(), direct, timer: null, waiting: 0 };
    this.#lookups.set(name, lookup);
    this.#queue.add(lookup);
    this.#runNext();
    if (this.#isRunningSlow) void this.#findOtherwise(lookup);
    else lookup.timer = this.#clock.setTimer(SLOW_MS, () => this.#isSlow(lookup));
    return lookup;
  }

  #runNext(): void {
    const [next] = this.#queue;
    if (this.#running !== null || next === undefined) return;
    this.#queue.delete(next);
    this.#running = next;
    const ended = (): void => {
      this.#running = null;
      this.#isRunningSlow = false;
      this.#runNext();
    };
    this.#sources
      .system(next.name)
      .then(
        (found) => this.#found(next, found),
        (error) => this.#failed(next, asError(error)),
      )
      .then(ended);
  }

  #isSlow(lookup: SharedLookup): void {
    if (lookup === this.#running) this.#isRunningSlow = true;
    void this.#findOtherwise(lookup);
  }

  async #findOtherwise(lookup: SharedLookup): Promise<void> {
    const known = this.#known.get(lookup.name);
    if (known !== undefined) lookup.result.resolve(known);
    try {
      const found = await this.#sources.direct(lookup.name, lookup.direct.signal);
      if (found.length > 0) this.#found(lookup, found);
    } catch {
      // No DNS server answers, but the system may know the name in another way.
    }
    // If an old address is known, callers do not wait, so the thread is free for others.
    if (known !== undefined && lookup !== this.#running) this.#end(lookup);
  }

  #found(lookup: SharedLookup, found: LookupAddress[]): void {
    if (this.#lookups.get(lookup.name) !== lookup) return;
    this.#known.delete(lookup.name);
    this.#known.set(lookup.name, found);
    const [oldest] = this.#known.keys();
    if (this.#known.size > MAX_KNOWN && oldest !== undefined) this.#known.delete(oldest);
    lookup.result.resolve(found);
    this.#end(lookup);
  }

  #failed(lookup: SharedLookup, error: Error): void {
    if (this.#lookups.get(lookup.name) !== lookup) return;
    // Only "no such name" is an answer; other errors change nothing.
    const hasAnswer = hasCode(error, 'ENOTFOUND');
    const known = this.#known.get(lookup.name);
    if (hasAnswer) this.#known.delete(lookup.name);
    if (known !== undefined && !hasAnswer) lookup.result.resolve(known);
    else lookup.result.reject(error);
    this.#end(lookup);
  }

  #giveUp(lookup: SharedLookup): void {
    lookup.result.reject(
      new RaftError('ERR_DIAL', `lookup ${lookup.name}: operation was canceled`),
    );
    this.#end(lookup);
  }

  #end(lookup: SharedLookup): void {
    if (this.#lookups.get(lookup.name) === lookup) this.#lookups.delete(lookup.name);
    this.#queue.delete(lookup);
    lookup.timer?.cancel();
    lookup.direct.abort();
  }
}

/** Shared by the whole process, as its threads are. */
export const hostLookup = new HostLookup();
