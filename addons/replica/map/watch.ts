import { onAbort } from '../../../internal/abort.ts';
import { RingBuffer } from '../../../internal/ring-buffer.ts';
import { type Change, cursorOf, type MapHistory, type Subscriber } from './map-history.ts';
import { BEFORE_ALL_KEYS, type MapKey } from './map-key.ts';
import type { MapStore } from './map-store.ts';
import { unpackValue } from './packed-bytes.ts';

/**
 * An event yielded by `ReplicatedMap.watch`. Each watch receives its own copies of the values.
 *
 * @experimental
 */
export type MapChange<K, V> = (
  | {
      /** The key has a new value. */
      readonly kind: 'set';
      /** The key. */
      readonly key: K;
      /** Its new value. */
      readonly value: V;
      /** Its new revision, which all changes of one transaction share. */
      readonly revision: number;
    }
  | {
      /** The key was deleted or expired. */
      readonly kind: 'delete';
      /** The key. */
      readonly key: K;
      /** The revision of the deletion. */
      readonly revision: number;
    }
  | {
      /** Discard all previously received state, and replace it with `entries`. */
      readonly kind: 'reset';
      /** All current entries with the prefix. */
      readonly entries: Map<K, V>;
    }
) & {
  /** The event's position in the map's history. Pass it as `after` to resume from there. */
  readonly cursor: string;
};

/**
 * Options for `ReplicatedMap.watch`.
 *
 * @experimental
 */
export interface WatchOptions {
  /**
   * Resumes after the change with this `cursor`. If the cursor comes from another replica or an
   * earlier process, call `replica.sync()` first.
   */
  readonly after?: string | undefined;
  /** Stops the watch when aborted. */
  readonly signal?: AbortSignal | undefined;
}

/** The map that a watch reads. */
interface WatchedMap {
  readonly store: MapStore;
  readonly history: MapHistory;
}

type AnyChange = MapChange<MapKey, unknown>;

/** Tracks the unread changes of one watch. */
class Watch implements Subscriber {
  readonly prefix: string;
  readonly #map: WatchedMap;
  /** The numbers of the unread changes; `null` if a `reset` must replace them. */
  #unread: RingBuffer<number> | null = null;
  #isEnded = false;
  #wake: (() => void) | null = null;
  #stopListening: (() => void) | null = null;

  constructor(map: WatchedMap, prefix: string) {
    this.#map = map;
    this.prefix = prefix;
  }

  async *read({ after, signal }: WatchOptions): AsyncGenerator<AnyChange, undefined> {
    if (signal?.aborted) return;
    const { history } = this.#map;
    const numbers = after === undefined ? null : history.sequenceNumbersAfter(after, this.prefix);
    if (numbers !== null) this.#unread = new RingBuffer(numbers.length);
    for (const number of numbers ?? []) this.#unread?.push(number);
    if (signal !== undefined) this.#stopListening = onAbort(signal, () => this.end());
    history.subscribe(this);
    try {
      while (!this.#isEnded) {
        const change = this.#take();
        if (change !== null) yield change;
        else await this.#waitForChange();
      }
    } finally {
      this.end();
    }
  }

  onChange(number: number): void {
    this.#unread?.push(number);
    // Bounds an idle watch's backlog by the length of the history.
    if (this.#map.history.at(this.#unread?.at(0) ?? number) === undefined) this.#unread = null;
    this.#wakeUp();
  }

  onReset(): void {
    this.#unread = null;
    this.#wakeUp();
  }

  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#unread = null;
    this.#map.history.unsubscribe(this);
    this.#stopListening?.();
    this.#wakeUp();
  }

  /** The next item; `null` if there is none yet. */
  #take(): AnyChange | null {
    if (this.#unread?.length === 0) return null;
    const number = this.#unread?.shift();
    const change = number === undefined ? undefined : this.#map.history.at(number);
    return change === undefined ? this.#reset() : toMapChange(change);
  }

  #reset(): AnyChange {
    const { store, history } = this.#map;
    const entries = new Map<MapKey, unknown>();
    const keys =
      this.prefix === '' ? store.keys() : store.list(this.prefix, BEFORE_ALL_KEYS, Infinity);
    for (const key of keys) entries.set(key, store.read(key));
    this.#unread = new RingBuffer(1);
    return { kind: 'reset', entries, cursor: history.cursor };
  }

  #waitForChange(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  #wakeUp(): void {
    this.#wake?.();
    this.#wake = null;
  }
}

function toMapChange(change: Change): AnyChange {
  const { key, bytes, revision } = change;
  const cursor = cursorOf(change);
  if (bytes === undefined) return { kind: 'delete', key, revision, cursor };
  return { kind: 'set', key, value: unpackValue(bytes), revision, cursor };
}

/**
 * Stops a watch that its consumer dropped without calling `return()`. While a `next()` is pending,
 * the watch references its generator through the promise, which prevents collection.
 */
const abandoned = new FinalizationRegistry<WeakRef<Watch>>((watch) => watch.deref()?.end());

/** See `ReplicatedMap.watch`. */
export function watchMap(
  map: WatchedMap,
  prefix: string,
  options: WatchOptions,
): AsyncGenerator<AnyChange, undefined> {
  const watch = new Watch(map, prefix);
  const changes = watch.read(options);
  abandoned.register(changes, new WeakRef(watch));
  // A generator queues these calls behind a pending `next()`, so stop the watch first.
  const { return: finish, throw: fail } = changes;
  changes.return = (value) => {
    watch.end();
    return finish.call(changes, value);
  };
  changes.throw = (error) => {
    watch.end();
    return fail.call(changes, error);
  };
  return changes;
}
