import { RaftError } from '../internal/raft-error.ts';

/** Old values are spread over this many maps, so that growing one does not block the event loop. */
const SHARDS = 512;

/**
 * One insertion of a key. Cells form a linked list in insertion order. A deleted cell stays linked
 * while an open snapshot contains it, so that iterators remain valid. Each snapshot starts a new
 * epoch, and the snapshot of epoch e contains the cells with createdEpoch < e <= deletedEpoch.
 */
interface Cell<K, V> {
  readonly key: K;
  value: V;
  /** The zero-based insertion sequence number. */
  readonly number: number;
  readonly createdEpoch: number;
  deletedEpoch: number;
  previous: Cell<K, V> | null;
  next: Cell<K, V> | null;
}

/**
 * Values that were overwritten since a snapshot, saved at the first write to each cell. They are
 * spread evenly over many maps: growing a single map of half a million entries blocked the event
 * loop for 38 ms.
 */
class Overwritten<K, V> {
  readonly #shards: (Map<Cell<K, V>, { readonly value: V }> | undefined)[] = [];

  get(cell: Cell<K, V>): { readonly value: V } | undefined {
    return this.#shards[cell.number % SHARDS]?.get(cell);
  }

  /** Saves the current value of the cell, unless an older one is saved. */
  save(cell: Cell<K, V>): void {
    const number = cell.number % SHARDS;
    const shard = this.#shards[number];
    const { value } = cell;
    if (shard === undefined) this.#shards[number] = new Map([[cell, { value }]]);
    else if (!shard.has(cell)) shard.set(cell, { value });
  }

  clear(): void {
    this.#shards.length = 0;
  }
}

/** The state that a snapshot shares with its map, which saves overwritten values in it. */
interface SnapshotState<K, V> {
  readonly epoch: number;
  readonly first: Cell<K, V> | null;
  readonly overwritten: Overwritten<K, V>;
}

/** A point-in-time view of a {@link CowMap}. Call `release()` when it is no longer needed. */
export class CowMapSnapshot<K, V> implements Iterable<[K, V]> {
  /** The number of entries in the snapshot. */
  readonly size: number;
  readonly #state: SnapshotState<K, V>;
  #onRelease: (() => void) | null;

  /** @internal Use {@link CowMap.snapshot}. */
  constructor(state: SnapshotState<K, V>, size: number, onRelease: () => void) {
    this.#state = state;
    this.size = size;
    this.#onRelease = onRelease;
  }

  /**
   * Iterates over the snapshot's entries in insertion order. The map may be modified during
   * iteration. Throws a `RaftError` (`ERR_SNAPSHOT_CLOSED`) if advanced after `release()`.
   */
  *[Symbol.iterator](): Generator<[K, V], undefined> {
    const { epoch, first, overwritten } = this.#state;
    this.#checkOpen();
    for (let cell = first; cell !== null && cell.createdEpoch < epoch; cell = cell.next) {
      if (cell.deletedEpoch < epoch) continue;
      yield [cell.key, (overwritten.get(cell) ?? cell).value];
      this.#checkOpen();
    }
  }

  /** Frees the old values retained for this snapshot. Idempotent. */
  release(): void {
    const onRelease = this.#onRelease;
    this.#onRelease = null;
    onRelease?.();
  }

  #checkOpen(): void {
    if (this.#onRelease !== null) return;
    throw new RaftError('ERR_SNAPSHOT_CLOSED', 'cannot read a CowMap snapshot after release()');
  }
}

/**
 * A copy-on-write map for state machines. {@link CowMap.snapshot} returns a point-in-time view in
 * constant time, and later writes do not affect it: while a snapshot is open, the first write to
 * each key saves the old value. Like a `Map`, it iterates in insertion order.
 *
 * Do not mutate values in place, because snapshots share the same objects. Set a new value instead.
 */
export class CowMap<K, V> implements Iterable<[K, V]> {
  #cells = new Map<K, Cell<K, V>>();
  #first: Cell<K, V> | null = null;
  #last: Cell<K, V> | null = null;
  #epoch = 0;
  #inserted = 0;
  readonly #open = new Set<SnapshotState<K, V>>();
  /** Deleted cells that open snapshots still need. */
  #tombstones: Cell<K, V>[] = [];

  /** @param entries the initial entries; empty by default */
  constructor(entries: Iterable<readonly [K, V]> = []) {
    for (const [key, value] of entries) this.set(key, value);
  }

  /** The number of entries in the map. */
  get size(): number {
    return this.#cells.size;
  }

  /** Returns the value of `key`, or `undefined` if it is absent. */
  get(key: K): V | undefined {
    return this.#cells.get(key)?.value;
  }

  /** Returns whether the map contains `key`. */
  has(key: K): boolean {
    return this.#cells.has(key);
  }

  /** Sets the value of `key` and returns the map. */
  set(key: K, value: V): this {
    const cell = this.#cells.get(key);
    if (cell === undefined) {
      this.#append(key, value);
      return this;
    }
    for (const { epoch, overwritten } of this.#open) {
      if (cell.createdEpoch < epoch) overwritten.save(cell);
    }
    cell.value = value;
    return this;
  }

  /** Removes `key`. Returns false if it was absent. */
  delete(key: K): boolean {
    const cell = this.#cells.get(key);
    if (cell === undefined) return false;
    this.#cells.delete(key);
    cell.deletedEpoch = this.#epoch;
    if (this.#isNeeded(cell)) this.#tombstones.push(cell);
    else this.#unlink(cell);
    return true;
  }

  /** Removes all entries. Open snapshots are unaffected. */
  clear(): void {
    this.#cells = new Map();
    this.#first = null;
    this.#last = null;
  }

  /** Iterates over the keys in insertion order. */
  keys(): IterableIterator<K> {
    return this.#cells.keys();
  }

  /** Iterates over the values in key insertion order. */
  *values(): Generator<V, undefined> {
    for (const { value } of this.#cells.values()) yield value;
  }

  /** Iterates over `[key, value]` pairs in insertion order. */
  *entries(): Generator<[K, V], undefined> {
    for (const { key, value } of this.#cells.values()) yield [key, value];
  }

  /** Iterates over `[key, value]` pairs in insertion order. */
  [Symbol.iterator](): Generator<[K, V], undefined> {
    return this.entries();
  }

  /**
   * Returns a view of the current state, valid until its `release()` is called. Any number of
   * snapshots can be open; each retains the values overwritten or deleted since it was taken.
   */
  snapshot(): CowMapSnapshot<K, V> {
    this.#epoch += 1;
    const state = { epoch: this.#epoch, first: this.#first, overwritten: new Overwritten<K, V>() };
    this.#open.add(state);
    return new CowMapSnapshot(state, this.size, () => this.#release(state));
  }

  #append(key: K, value: V): void {
    const previous = this.#last;
    const createdEpoch = this.#epoch;
    const number = this.#inserted;
    this.#inserted += 1;
    const cell: Cell<K, V> = {
      key,
      value,
      number,
      createdEpoch,
      deletedEpoch: Infinity,
      previous,
      next: null,
    };
    if (previous === null) this.#first = cell;
    else previous.next = cell;
    this.#last = cell;
    this.#cells.set(key, cell);
  }

  #isNeeded({ createdEpoch, deletedEpoch }: Cell<K, V>): boolean {
    for (const { epoch } of this.#open)
      if (createdEpoch < epoch && epoch <= deletedEpoch) return true;
    return false;
  }

  /**
   * Removes a cell from the list. Its own pointers stay intact, because a snapshot may start
   * iterating at an unlinked cell.
   */
  #unlink(cell: Cell<K, V>): void {
    if (cell.previous !== null) cell.previous.next = cell.next;
    if (cell.next !== null) cell.next.previous = cell.previous;
    if (this.#first === cell) this.#first = cell.next;
    if (this.#last === cell) this.#last = cell.previous;
  }

  #release(state: SnapshotState<K, V>): void {
    this.#open.delete(state);
    state.overwritten.clear();
    const tombstones = this.#tombstones;
    this.#tombstones = [];
    for (const cell of tombstones) {
      if (this.#isNeeded(cell)) this.#tombstones.push(cell);
      else this.#unlink(cell);
    }
  }
}

/**
 * Creates a copy-on-write map with constant-time snapshots; see {@link CowMap}.
 *
 * @param entries the initial entries; empty by default
 */
export function newCowMap<K, V>(entries: Iterable<readonly [K, V]> = []): CowMap<K, V> {
  return new CowMap(entries);
}
