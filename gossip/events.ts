import { RingBuffer } from '../internal/ring-buffer.ts';
import type { MemberChange } from './core/effect.ts';
import type { Peer } from './peer.ts';

/** Something happened to another member. */
export interface PeerEvent {
  /**
   * - `new_peer`: a member was seen for the first time
   * - `update`: its tags or its state changed
   * - `peer_failed`: it does not answer, neither this node nor others
   * - `peer_alive`: it is back after it had failed or left
   * - `peer_left`: it has left as planned
   */
  readonly type: MemberChange;
  /** The member as it is now. */
  readonly peer: Peer;
  /** The keys of its state that changed; empty if something else did. */
  readonly keys: readonly string[];
}

/** An event that some member sent to all. */
export interface UserEvent {
  /** Always "user_event". */
  readonly type: 'user_event';
  /** Its name. */
  readonly name: string;
  /** Its content. */
  readonly payload: Uint8Array;
}

/** Everything that a node tells its application. */
export type GossipEvent = PeerEvent | UserEvent;

/** The event with a given type. */
export type GossipEventOf<T extends GossipEvent['type']> = T extends 'user_event'
  ? UserEvent
  : PeerEvent;

/** Most events that wait for a slow reader; then the oldest are dropped. */
const MAX_UNREAD = 1024;

/** The events of a node for one loop. */
export class EventReader implements AsyncIterator<GossipEvent, undefined> {
  readonly #unread = new RingBuffer<GossipEvent>();
  readonly #waiting = new RingBuffer<(result: IteratorResult<GossipEvent, undefined>) => void>();
  readonly #onEnd: (reader: EventReader) => void;
  #isClosed = false;

  constructor(onEnd: (reader: EventReader) => void) {
    this.#onEnd = onEnd;
  }

  push(event: GossipEvent): void {
    const reader = this.#waiting.shift();
    if (reader !== undefined) {
      reader({ done: false, value: event });
      return;
    }
    if (this.#unread.length >= MAX_UNREAD) this.#unread.shift();
    this.#unread.push(event);
  }

  next(): Promise<IteratorResult<GossipEvent, undefined>> {
    const value = this.#unread.shift();
    if (value !== undefined) return Promise.resolve({ done: false, value });
    if (this.#isClosed) return Promise.resolve({ done: true, value: undefined });
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  return(): Promise<IteratorResult<GossipEvent, undefined>> {
    this.#unread.clear();
    this.close();
    return Promise.resolve({ done: true, value: undefined });
  }

  /** Ends the loop after the events that wait. */
  close(): void {
    this.#isClosed = true;
    this.#onEnd(this);
    for (const reader of this.#waiting.drain()) reader({ done: true, value: undefined });
  }
}

/** A function that gets events of one type. */
export type GossipListener<T extends GossipEvent['type']> = (event: GossipEventOf<T>) => void;

/** Passes events to the loops and listeners of the application. */
export class GossipEventHub {
  readonly #readers = new Set<EventReader>();
  readonly #listeners = new Set<(event: GossipEvent) => void>();
  readonly #onError: (error: unknown) => void;
  #isClosed = false;

  /** @param onError gets what a listener throws */
  constructor(onError: (error: unknown) => void) {
    this.#onError = onError;
  }

  emit(event: GossipEvent): void {
    for (const reader of this.#readers) reader.push(event);
    for (const listener of this.#listeners) {
      try {
        listener(event);
      } catch (error) {
        this.#onError(error);
      }
    }
  }

  /** Returns a function that removes the listener. */
  listen(listener: (event: GossipEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  read(): EventReader {
    const reader = new EventReader((ended) => this.#readers.delete(ended));
    if (this.#isClosed) reader.close();
    else this.#readers.add(reader);
    return reader;
  }

  close(): void {
    this.#isClosed = true;
    for (const reader of this.#readers) reader.close();
    this.#listeners.clear();
  }
}
