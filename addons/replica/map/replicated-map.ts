import { isAbortSignal } from '../../../internal/abort.ts';
import { assertOptions, checkFunction, throwInvalid } from '../../../internal/checks.ts';
import { assertPositiveInteger, assertString } from '../../../internal/validators.ts';
import type { DurableMachine } from '../../../typed.ts';
import type { AnyMachine, StateMachine } from '../commands/state-machine.ts';
import { BEFORE_ALL_KEYS, type MapKey, parseKey } from './map-key.ts';
import type { MapMachine } from './map-machine.ts';
import { MemoryMapMachine } from './memory-map-machine.ts';
import { type MapChange, type WatchOptions, watchMap } from './watch.ts';

/**
 * An entry returned by {@link ReplicatedMap.list}. It can be used as a transaction check.
 *
 * @experimental
 */
export interface MapEntry<K, V> {
  /** The key. */
  readonly key: K;
  /** A copy of its value. */
  readonly value: V;
  /** See {@link ReplicatedMap.revision}. */
  readonly revision: number;
}

/**
 * Options for {@link ReplicatedMap.list}.
 *
 * @experimental
 */
export interface ListOptions {
  /** Lists only keys with this prefix. Numeric keys match only `''`. Default: all keys. */
  readonly prefix?: string | undefined;
  /** Lists only keys that sort after this one, which need not exist. Default: from the start. */
  readonly after?: MapKey | undefined;
  /** The maximum number of entries, a positive integer. Default: unlimited. */
  readonly limit?: number | undefined;
}

/**
 * A machine accepted by `startReplica`: a custom in-memory or durable state machine, or a map.
 *
 * @experimental
 */
export type Machine = StateMachine | DurableMachine | ReplicatedMap<MapKey, unknown>;

/** The state machine behind each map, hidden from users. */
const machines = new WeakMap<object, MapMachine>();

/**
 * A key-value map replicated to every replica. Read it directly, and change it through commands
 * such as `replica.apply({ set: [key, value] })`. Every read returns a copy that is safe to mutate.
 * Reads are local and may be stale: call `replica.sync()` first for a linearizable read. Create one
 * with {@link replicatedMap}, or with `durableMap` to store it on disk.
 *
 * @experimental
 */
export class ReplicatedMap<K extends MapKey, V> {
  // The machine does not know `K` and `V`. The command types make the casts below safe.
  readonly #machine: MapMachine;

  /** Prefer {@link replicatedMap}. */
  constructor();
  /** @internal */
  constructor(machine: MapMachine);
  constructor(machine: MapMachine = new MemoryMapMachine()) {
    this.#machine = machine;
    machines.set(this, machine);
  }

  /** The number of entries. */
  get size(): number {
    return this.#machine.store.size;
  }

  /** Returns a copy of the key's value, or `undefined` if the key is absent. */
  get(key: K): V | undefined {
    return this.#machine.store.read(key) as V | undefined;
  }

  /** Returns true if the key exists. */
  has(key: K): boolean {
    return this.#machine.store.get(key) !== undefined;
  }

  /**
   * Returns the key's revision, or 0 if it is absent. The revision is identical on all replicas,
   * and increases whenever the key is set, even after a deletion. A transaction can check that it
   * has not changed.
   */
  revision(key: K): number {
    return this.#machine.store.get(key)?.revision ?? 0;
  }

  /**
   * Iterates over the keys in insertion order. A `durableMap` uses `list` order instead, except
   * among keys that share their first 500 characters.
   */
  keys(): IterableIterator<K> {
    return this.#machine.store.keys() as IterableIterator<K>;
  }

  /** Iterates over copies of the values, in {@link ReplicatedMap.keys} order. */
  *values(): IterableIterator<V> {
    for (const [, value] of this.entries()) yield value;
  }

  /** Iterates over keys and copies of their values, in {@link ReplicatedMap.keys} order. */
  *entries(): IterableIterator<[K, V]> {
    const { store } = this.#machine;
    for (const key of store.keys()) yield [key, store.read(key)] as [K, V];
  }

  /** The same as {@link ReplicatedMap.entries}. */
  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.entries();
  }

  /** Calls `visit` for each of {@link ReplicatedMap.entries}, as `Map.forEach` does. */
  forEach(visit: (value: V, key: K, map: this) => void): void {
    checkFunction('visit', visit);
    for (const [key, value] of this) visit(value, key, this);
  }

  /** @internal Lets `console.log` show the entries, unless they are on disk. */
  [Symbol.for('nodejs.util.inspect.custom')](): Map<K, V> | string {
    return this.#machine instanceof MemoryMapMachine ? new Map(this) : String(this.#machine);
  }

  /**
   * Returns the entries whose keys start with a prefix, sorted by key: numbers first, then strings
   * in `<` order. To paginate, set `limit`, and pass the previous page's last key as `after`. An
   * in-memory map sorts its keys on the first call; later calls take time proportional to the
   * result. Throws `ERR_INVALID_ARGUMENT` for invalid options.
   */
  list(options: ListOptions = {}): MapEntry<K, V>[] {
    const given = assertOptions('options', options, ['prefix', 'after', 'limit']);
    const prefix = given.prefix === undefined ? '' : assertString('prefix', given.prefix);
    const after = given.after === undefined ? BEFORE_ALL_KEYS : parseKey('after', given.after);
    const limit =
      given.limit === undefined ? Infinity : assertPositiveInteger('limit', given.limit);
    const keys = this.#machine.store.list(prefix, after, limit) as K[];
    return keys.map((key) => ({ key, value: this.get(key) as V, revision: this.revision(key) }));
  }

  /**
   * Yields every change to keys that start with `prefix`, in the order in which this replica
   * applies them. The first item is a `reset` with all matching entries, unless you resume from a
   * cursor. Another `reset` replaces changes that are no longer available, because this replica
   * installed a snapshot or the consumer fell behind. The watch finishes when the replica closes.
   * Throws `ERR_INVALID_ARGUMENT` for invalid arguments.
   *
   * @param prefix as in {@link ListOptions}
   */
  watch(prefix = '', options: WatchOptions = {}): AsyncGenerator<MapChange<K, V>, undefined> {
    assertString('prefix', prefix);
    const { after, signal } = assertOptions('options', options, ['after', 'signal']);
    if (after !== undefined && typeof after !== 'string') {
      return throwInvalid('after', 'the cursor of a change', after);
    }
    if (signal !== undefined && !isAbortSignal(signal)) {
      return throwInvalid('signal', 'an AbortSignal', signal);
    }
    const changes = watchMap(this.#machine, prefix, { after, signal });
    return changes as AsyncGenerator<MapChange<K, V>, undefined>;
  }
}

/**
 * Creates an empty in-memory {@link ReplicatedMap}, to pass to `startReplica` as `machine` or in
 * `machines`. Keys are strings or finite numbers, and values are serializable data. A map can be
 * used by only one replica at a time.
 *
 * @experimental
 * @example
 * ```ts
 * import { mkdtemp } from 'node:fs/promises';
 * import { replicatedMap, startReplica } from 'quorate/replica';
 *
 * const names = replicatedMap<string, number>();
 * const place = { cluster: 'names', id: 'a', peers: { a: '127.0.0.1:7431' } };
 * const replica = await startReplica({ ...place, data: await mkdtemp('demo-'), machine: names });
 * await replica.init(); // for this temporary data only: never at a server's startup
 * const { ok } = await replica.apply({
 *   checks: [{ key: 'anna', revision: 0 }],
 *   changes: [{ set: ['anna', 7] }],
 * });
 * console.log(ok, names.get('anna'));
 * await replica.close();
 * ```
 * ```text
 * true 7
 * ```
 */
export function replicatedMap<K extends MapKey, V>(): ReplicatedMap<K, V> {
  return new ReplicatedMap();
}

/** Returns the state machine behind a map. Any other value is returned unchanged. */
export function machineOf(map: ReplicatedMap<MapKey, unknown>): MapMachine & AnyMachine;
export function machineOf(value: unknown): unknown;
export function machineOf(value: unknown): unknown {
  return machines.get(Object(value)) ?? value;
}
