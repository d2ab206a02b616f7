import { promises as dns, type LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { onAbort } from '../../internal/abort.ts';
import { newDeferred } from '../../internal/deferred.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { type Clock, systemClock } from '../../internal/time/clock.ts';
import { asError, hasCode } from '../../raft/errors.ts';

/** How long a caller waits for a lookup before it takes the last known addresses. */
const SLOW_MS = 200;
/** Maximum number of names whose addresses are kept. */
const MAX_KNOWN = 1000;

/** The system's lookup, which holds a thread until it ends and cannot be cancelled. */
type SystemLookup = (name: string) => Promise<LookupAddress[]>;

/** One lookup, shared by all callers that want the same name. */
interface SharedLookup {
  readonly result: Promise<LookupAddress[]>;
  /** How many have asked and not given up. */
  callers: number;
}

/**
 * Finds the addresses of hosts, one name at a time. A lookup holds a thread of the pool that also
 * writes the log, for ten seconds or more if DNS is silent: a few dead members would stop all
 * writes. While a lookup is slow or fails, the last known addresses are used.
 */
export class HostLookup {
  readonly #system: SystemLookup;
  readonly #clock: Clock;
  readonly #lookups = new Map<string, SharedLookup>();
  readonly #known = new Map<string, LookupAddress[]>();
  /** Resolves when the last lookup of the queue has ended. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(
    system: SystemLookup = (name) => dns.lookup(name, { all: true }),
    clock: Clock = systemClock,
  ) {
    this.#system = system;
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
    signal.throwIfAborted();
    const lookup = this.#lookups.get(name) ?? this.#enqueue(name);
    lookup.callers += 1;
    const answer = newDeferred<LookupAddress[]>();
    lookup.result.then(answer.resolve, answer.reject);
    // The lookup goes on after this timer, so a later caller gets the address of a host that moved.
    const known = this.#known.get(name);
    const timer = known && this.#clock.setTimer(SLOW_MS, () => answer.resolve(known));
    const stopWaiting = onAbort(signal, () => {
      lookup.callers -= 1;
      answer.reject(new RaftError('ERR_DIAL', `lookup ${name}: operation was canceled`));
    });
    // A caller that has the known addresses may still give up, and then needs no later lookup.
    lookup.result.then(stopWaiting, stopWaiting);
    return await answer.promise.finally(() => timer?.cancel());
  }

  #enqueue(name: string): SharedLookup {
    const result = this.#queue.then(async () => {
      try {
        return lookup.callers === 0 ? [] : await this.#ask(name);
      } finally {
        this.#lookups.delete(name);
      }
    });
    const lookup: SharedLookup = { result, callers: 0 };
    this.#lookups.set(name, lookup);
    this.#queue = result.catch(() => {});
    return lookup;
  }

  async #ask(name: string): Promise<LookupAddress[]> {
    try {
      const found = await this.#system(name);
      this.#known.delete(name);
      this.#known.set(name, found);
      const [oldest = name] = this.#known.keys();
      if (this.#known.size > MAX_KNOWN) this.#known.delete(oldest);
      return found;
    } catch (error) {
      // Only "no such name" is an answer; other errors change nothing.
      if (hasCode(error, 'ENOTFOUND')) this.#known.delete(name);
      const known = this.#known.get(name);
      if (known === undefined) throw error;
      return known;
    }
  }
}

/** Shared by the whole process, as its threads are. */
export const hostLookup = new HostLookup();
