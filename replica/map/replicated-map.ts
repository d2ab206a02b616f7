import { bytesEqual } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Log } from '../../raft/ports/log.ts';
import type { SnapshotItems } from '../../raft/typed/snapshot-items.ts';
import type { TypedStateMachine } from '../../raft/typed/typed-fsm.ts';
import { newCowMap } from '../../snapshot/cow-map.ts';
import { msgpackCodec } from '../../snapshot/msgpack-codec.ts';
import type { ReplicaLimits } from '../replica-limits.ts';
import { ClusterClock, TIMED } from '../time/cluster-clock.ts';
import { Deadlines } from './deadlines.ts';
import { type MapChange, MapHistory, type WatchOptions } from './map-history.ts';

/** A change of a {@link ReplicatedMap}. Both return the value that the key had. */
export type MapCommand<K, V> =
  | {
      /** Gives the key this value. */
      readonly set: readonly [key: K, value: V];
      /**
       * Removes the key after this time, in milliseconds above 0. It stays for at least that long,
       * and about a second longer; without a leader, time stands still. Default: it stays for ever.
       */
      readonly ttl?: number;
      /**
       * Only if this is the value so far, `undefined` for none: compare-and-set. Otherwise, nothing
       * changes, and `apply` rejects with `ERR_OTHER_VALUE`.
       */
      readonly expected?: V | undefined;
    }
  | {
      /** Removes this key. */
      readonly delete: K;
      /** As with `set`. */
      readonly expected?: V | undefined;
    };

/** An item of a snapshot: what belongs to the whole map, an entry, or when one ends. */
type MapItem<K, V> =
  | { readonly position: string }
  | [K, V]
  | { readonly key: K; readonly endsMs: number };

/**
 * A `Map` that every replica has. Read it as any other map; change it by commands:
 * `replica.apply({ set: [key, value] })`, `replica.apply({ delete: key })`. Do not change its
 * values in place. Made by {@link replicatedMap}.
 */
export class ReplicatedMap<K extends string | number, V>
  implements TypedStateMachine<MapCommand<K, V>, unknown, MapItem<K, V>>
{
  /** @internal */
  readonly [TIMED] = true;
  #time = new ClusterClock();
  #entries = newCowMap<K, V>();
  #deadlines = new Deadlines<K>();
  readonly #history = new MapHistory<K, V>('', () => this.#entries);

  /** How many entries the map has. */
  get size(): number {
    return this.#entries.size;
  }

  /** @internal */
  get hasDeadlines(): boolean {
    return this.#deadlines.size > 0;
  }

  /** The value of a key, or `undefined`. */
  get(key: K): V | undefined {
    return this.#entries.get(key);
  }

  /** True when the map has the key. */
  has(key: K): boolean {
    return this.#entries.has(key);
  }

  /** The keys, in the order of their insertion. */
  keys(): IterableIterator<K> {
    return this.#entries.keys();
  }

  /** The values, in the order in which their keys were inserted. */
  values(): IterableIterator<V> {
    return this.#entries.values();
  }

  /** Keys and values, in the order of their insertion. */
  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.#entries.entries();
  }

  /**
   * Gives every change of the keys that begin with `prefix`, in order, as this replica makes them.
   * The first item is a `reset` with all of them, unless you go on from a position. Nothing is left
   * out in silence: when changes are no longer known, there is a `reset` in their place. That
   * happens after a backup was restored, and to a process that was paused for a minute or reads too
   * slowly. Ends when the replica closes.
   *
   * @param prefix the beginning of the keys; by default, all keys
   */
  watch(prefix = '', options: WatchOptions = {}): AsyncGenerator<MapChange<K, V>, undefined> {
    return this.#history.watch(prefix, options);
  }

  /** Called by the replica: makes a change, and returns the value that the key had. */
  apply(command: MapCommand<K, V>, log: Log): V | undefined | RaftError {
    const bytes = log.data?.length ?? 0;
    const key = 'set' in command ? command.set[0] : command.delete;
    const before = this.#entries.get(key);
    if ('expected' in command && !isSame(before, command.expected)) {
      const text = `expected another value of ${JSON.stringify(key)}: read it again`;
      return new RaftError('ERR_OTHER_VALUE', text);
    }
    const position = positionOf(log, 0);
    this.#deadlines.delete(key);
    if ('set' in command) {
      const { set, ttl } = command;
      const [, value] = set;
      this.#entries.set(key, value);
      if (ttl !== undefined) this.#deadlines.set(key, this.#time.endOf(ttl));
      this.#history.add({ kind: 'set', key, value, position }, bytes);
    } else if (this.#entries.delete(key)) {
      this.#history.add({ kind: 'delete', key, position }, bytes);
    }
    return before;
  }

  /** Called by the replica: refuses what is no change, before it is written. */
  parseCommand(value: unknown): MapCommand<K, V> {
    const fields: { readonly [name: string]: unknown } = Object(value);
    const { set, delete: deleted, ttl } = fields;
    const key: unknown = Array.isArray(set) && set.length === 2 ? set[0] : deleted;
    const isKey = typeof key === 'string' || typeof key === 'number';
    const isTime = ttl === undefined || (typeof ttl === 'number' && ttl > 0 && set !== undefined);
    if (isKey && isTime && (set === undefined) !== (deleted === undefined)) {
      return value as MapCommand<K, V>;
    }
    const text = `expected { set: [key, value] } or { delete: key }, got ${JSON.stringify(value)}`;
    throw new TypeError(text);
  }

  /** Called by the replica: the state as it is now. */
  snapshot(): SnapshotItems<MapItem<K, V>> {
    const whole = { position: this.#history.position };
    const entries = this.#entries.snapshot();
    const deadlines = this.#deadlines.snapshot();
    return {
      *[Symbol.iterator]() {
        yield whole;
        yield* entries;
        for (const [key, endsMs] of deadlines) yield { key, endsMs };
      },
      release() {
        entries.release();
        deadlines.release();
      },
    };
  }

  /** Called by the replica: replaces the state, all of it at once. */
  async restore(items: AsyncIterable<MapItem<K, V>>): Promise<void> {
    const entries = newCowMap<K, V>();
    const deadlines = new Deadlines<K>();
    let whole: Extract<MapItem<K, V>, { position: string }> = {
      position: '',
    };
    for await (const item of items) {
      if (Array.isArray(item)) entries.set(...item);
      else if ('endsMs' in item) deadlines.set(item.key, item.endsMs);
      else whole = item;
    }
    this.#entries = entries;
    this.#deadlines = deadlines;
    this.#history.reset(whole.position);
  }

  /** @internal */
  useTime(time: ClusterClock): void {
    this.#time = time;
  }

  /** @internal */
  expire(fromMs: number, log: Log): boolean {
    const keys = this.#deadlines.take(fromMs, this.#time.timeMs);
    for (const [place, key] of keys.entries()) {
      this.#entries.delete(key);
      this.#history.add({ kind: 'delete', key, position: positionOf(log, place) }, 0);
    }
    return keys.length > 0;
  }

  /** @internal */
  useLimits({ historyBytes }: ReplicaLimits): void {
    this.#history.maxBytes = historyBytes;
  }

  /** @internal The replica has closed. */
  closed(): void {
    this.#history.close();
  }
}

/** An empty {@link ReplicatedMap}; its keys are strings or numbers, its values are data. */
export function replicatedMap<K extends string | number, V>(): ReplicatedMap<K, V> {
  return new ReplicatedMap();
}

/**
 * Names one of the changes that an entry makes. Another cluster that went on from a backup may have
 * an entry of this index, too, but not of the same time.
 */
function positionOf({ index, appendedAt }: Log, place: number): string {
  return `${index}.${place}.${appendedAt.getTime()}`;
}

function isSame(a: unknown, b: unknown): boolean {
  if (a === b || a === undefined || b === undefined) return a === b;
  return bytesEqual(msgpackCodec.encode(a), msgpackCodec.encode(b));
}
