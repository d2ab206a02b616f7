import { RingBuffer } from '../../internal/ring-buffer.ts';
import { REPLICA_LIMITS } from '../replica-limits.ts';
import { type MapKey, textOf } from './map-key.ts';
import type { PackedBytes } from './packed-bytes.ts';
import { PrefixTree } from './prefix-tree.ts';

/** What a change counts beside its key and value. */
const CHANGE_BYTES = 128;

/** A change that a map has made. */
export interface Change {
  readonly key: MapKey;
  /** The encoded value; `undefined` if the key was deleted. */
  readonly bytes: PackedBytes | undefined;
  readonly revision: number;
  /** The index of its log entry. */
  readonly index: number;
  /** Which of the changes of that entry it is, from 0. */
  readonly place: number;
}

/** Follows the changes of the keys with one prefix. */
export interface Subscriber {
  readonly prefix: string;
  /** The change with this number has the prefix. */
  changed(number: number): void;
  /** A snapshot has replaced the map. */
  replaced(): void;
  /** The replica has closed. */
  end(): void;
}

/**
 * Names a change. A cluster that went on from a backup may have an entry with the same index, but
 * the revision differs, as it comes from the entry's time.
 */
export function positionOf({ index, place, revision }: Change): string {
  return `${index}.${place}.${revision}`;
}

function sizeOf({ key, bytes }: Change): number {
  return CHANGE_BYTES + textOf(key).length + (bytes?.length ?? 0);
}

/** The newest changes of a map, numbered from 0. Watches share them, and keep only numbers. */
export class MapHistory {
  /** See `ReplicaLimits.historyBytes`. */
  maxBytes: number = REPLICA_LIMITS.historyBytes;
  readonly #kept = new RingBuffer<Change>();
  #keptBytes = 0;
  /** The number of the oldest change that is kept. */
  #first = 0;
  /** The change before it, or the position of a snapshot. */
  #before: Change | string = '';
  readonly #subscribers = new Set<Subscriber>();
  readonly #byPrefix = new PrefixTree<Subscriber>();
  #isClosed = false;

  /** The position of the newest change. */
  get position(): string {
    return this.#positionAt(this.#kept.length - 1);
  }

  /** The change with this number; `undefined` if it is no longer kept. */
  at(number: number): Change | undefined {
    return this.#kept.at(number - this.#first);
  }

  /** The numbers of the changes with `prefix` after a position; `null` if it is unknown. */
  numbersAfter(position: string, prefix: string): number[] | null {
    const index = Number.parseInt(position, 10);
    const numbers: number[] = [];
    for (let at = this.#kept.length - 1; at >= 0; at -= 1) {
      const change = this.#kept.at(at);
      if (change?.index === index && positionOf(change) === position) return numbers.reverse();
      if (change && textOf(change.key).startsWith(prefix)) numbers.push(this.#first + at);
    }
    return position === this.#positionAt(-1) ? numbers.reverse() : null;
  }

  add(change: Change): void {
    const number = this.#first + this.#kept.length;
    this.#kept.push(change);
    this.#keptBytes += sizeOf(change);
    while (this.#keptBytes > this.maxBytes) this.#forget(); // Limit: changes kept for watches
    this.#byPrefix.forEachMatch(textOf(change.key), (subscriber) => subscriber.changed(number));
  }

  /** A snapshot has replaced the map, so the changes up to its position are not known. */
  reset(position: string): void {
    while (this.#kept.length > 0) this.#forget();
    this.#before = position;
    for (const subscriber of this.#subscribers) subscriber.replaced();
  }

  subscribe(subscriber: Subscriber): void {
    this.#subscribers.add(subscriber);
    this.#byPrefix.add(subscriber.prefix, subscriber);
    if (this.#isClosed) subscriber.end();
  }

  unsubscribe(subscriber: Subscriber): void {
    if (this.#subscribers.delete(subscriber)) this.#byPrefix.delete(subscriber.prefix, subscriber);
  }

  /** Ends all subscriptions, also later ones, until {@link MapHistory.reopen}. */
  close(): void {
    this.#isClosed = true;
    for (const subscriber of this.#subscribers) subscriber.end();
  }

  reopen(): void {
    this.#isClosed = false;
  }

  #positionAt(at: number): string {
    const change = this.#kept.at(at) ?? this.#before;
    return typeof change === 'string' ? change : positionOf(change);
  }

  #forget(): void {
    const oldest = this.#kept.shift();
    if (oldest === undefined) return;
    this.#keptBytes -= sizeOf(oldest);
    this.#first += 1;
    this.#before = oldest;
  }
}
