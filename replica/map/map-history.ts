import { onAbort } from '../../internal/abort.ts';
import { type Deferred, newDeferred } from '../../internal/deferred.ts';
import { RingBuffer } from '../../internal/ring-buffer.ts';
import { REPLICA_LIMITS } from '../replica-limits.ts';

/** What `watch` of a `ReplicatedMap` gives. */
export type MapChange<K, V> = (
  | {
      /** The key has a new value. */
      readonly kind: 'set';
      /** The key. */
      readonly key: K;
      /** Its value now. */
      readonly value: V;
    }
  | {
      /** The key was deleted, or its time was over. */
      readonly kind: 'delete';
      /** The key. */
      readonly key: K;
    }
  | {
      /** Everything begins anew: forget what you knew. */
      readonly kind: 'reset';
      /** All entries as they are now. */
      readonly entries: ReadonlyMap<K, V>;
    }
) & {
  /** Where it belongs in the history of the map; pass it as `after` to go on from there. */
  readonly position: string;
};

/** How to watch a `ReplicatedMap`. */
export interface WatchOptions {
  /**
   * The `position` of the last change that is known: only later ones follow. It may come from
   * another replica, or from an earlier process; then call `replica.sync()` first.
   */
  readonly after?: string;
  /** Ends the watch. */
  readonly signal?: AbortSignal;
}

/** What a change counts beside the bytes of its command. */
const CHANGE_BYTES = 128;

interface Kept<K, V> {
  readonly change: Exclude<MapChange<K, V>, { kind: 'reset' }>;
  readonly bytes: number;
}

/**
 * The newest changes of a map, which all watches share: a slow one needs no memory of its own. One
 * that needs a change which is no longer there gets the whole map instead.
 */
export class MapHistory<K, V> {
  /** See `ReplicaLimits.historyBytes`. */
  maxBytes: number = REPLICA_LIMITS.historyBytes;
  readonly #entries: () => Iterable<[K, V]>;
  readonly #kept = new RingBuffer<Kept<K, V>>();
  #keptBytes = 0;
  /** The number of the oldest change that is kept; they are counted from 0. */
  #first = 0;
  /** The position before it. */
  #start: string;
  /** Resolves for all watches that wait. */
  #news: Deferred<void> | null = null;
  #closings = 0;

  /** @param entries the map as it is now */
  constructor(position: string, entries: () => Iterable<[K, V]>) {
    this.#start = position;
    this.#entries = entries;
  }

  /** The position of the newest change. */
  get position(): string {
    return this.#kept.at(this.#kept.length - 1)?.change.position ?? this.#start;
  }

  /** Adds a change, which the map has made. */
  add(change: Kept<K, V>['change'], commandBytes: number): void {
    const bytes = commandBytes + CHANGE_BYTES;
    this.#kept.push({ change, bytes });
    this.#keptBytes += bytes;
    while (this.#keptBytes > this.maxBytes) this.#forget(); // Limit: changes kept for watches
    this.#tell();
  }

  /** A snapshot has replaced the map: nobody knows which changes lie between. */
  reset(position: string): void {
    while (this.#kept.length > 0) this.#forget();
    this.#first += 1;
    this.#start = position;
    this.#tell();
  }

  /** Ends all watches. */
  close(): void {
    this.#closings += 1;
    this.#tell();
  }

  /** See `ReplicatedMap.watch`. */
  async *watch(prefix: string, options: WatchOptions): AsyncGenerator<MapChange<K, V>, undefined> {
    const { after, signal } = options;
    const closings = this.#closings;
    let next = after === undefined ? -1 : this.#numberAfter(after);
    while (signal?.aborted !== true && closings === this.#closings) {
      const kept = this.#kept.at(next - this.#first);
      if (next < this.#first) {
        next = this.#first + this.#kept.length;
        yield { kind: 'reset', entries: this.#startingWith(prefix), position: this.position };
      } else if (kept === undefined) await this.#untilNews(signal);
      else {
        next += 1;
        if (String(kept.change.key).startsWith(prefix)) yield kept.change;
      }
    }
  }

  /** The number of the change after a position; -1 if that is not known here. */
  #numberAfter(position: string): number {
    for (let place = this.#kept.length - 1; place >= 0; place -= 1) {
      if (this.#kept.at(place)?.change.position === position) return this.#first + place + 1;
    }
    return position === this.#start ? this.#first : -1;
  }

  #startingWith(prefix: string): ReadonlyMap<K, V> {
    const found = new Map<K, V>();
    for (const [key, value] of this.#entries()) {
      if (String(key).startsWith(prefix)) found.set(key, value);
    }
    return found;
  }

  #forget(): void {
    const oldest = this.#kept.shift();
    if (oldest === undefined) return;
    this.#keptBytes -= oldest.bytes;
    this.#first += 1;
    this.#start = oldest.change.position;
  }

  #tell(): void {
    this.#news?.resolve();
    this.#news = null;
  }

  async #untilNews(signal: AbortSignal | undefined): Promise<void> {
    this.#news ??= newDeferred();
    const { promise } = this.#news;
    if (signal === undefined) return promise;
    const aborted = newDeferred<void>();
    const stop = onAbort(signal, aborted.resolve);
    await Promise.race([promise, aborted.promise]);
    stop();
  }
}
