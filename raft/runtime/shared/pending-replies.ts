import { assert } from '../../../internal/assert.ts';
import { RingBuffer } from '../../../internal/ring-buffer.ts';
import type { RequestID } from '../../core/shared/state-parts.ts';
import { asError } from '../../errors.ts';
import type { EntryFuture } from '../../future.ts';
import { NODE_LIMITS } from './node-limits.ts';

/** Receives the outcome of a request, which the core identifies by ID. */
export interface Waiter {
  /** Receives the result. */
  settle(value: unknown): void;
  /** Receives the error. */
  fail(error: Error): void;
  /** The number of additional callers sharing this request. */
  readonly extraCallers?: number;
}

/** A waiter whose future is later bound to a log entry. */
export class EntryWaiter {
  readonly future: EntryFuture;

  constructor(future: EntryFuture) {
    this.future = future;
  }

  /** Waits for the entry at `index`, whose own future is `entry`. */
  follow(entry: EntryFuture, index: number): void {
    this.future.setIndex(index);
    entry.whenSettled(() => {
      if (entry.failure === null) this.future.applied(entry.response());
      else this.future.lost(entry.failure);
    });
  }

  settle(value: unknown): void {
    this.future.applied(value);
  }

  fail(error: Error): void {
    this.future.rejected(asError(error));
  }
}

/** Maps request IDs to waiting callers. Each request is settled once and then removed. */
export class PendingReplies {
  readonly #waiters = new Map<RequestID, Waiter>();
  readonly #maxWaiters: number;
  #lastRequestID = 0;
  /** Callers who share the request of another caller. */
  #extraCallers = 0;

  constructor({ waiters } = NODE_LIMITS) {
    this.#maxWaiters = waiters;
  }

  /** The number of waiting callers. */
  get size(): number {
    return this.#waiters.size + this.#extraCallers;
  }

  /** True when the waiter limit is reached. */
  get isFull(): boolean {
    return this.size >= this.#maxWaiters;
  }

  open(waiter: Waiter): RequestID {
    this.#lastRequestID += 1;
    this.#waiters.set(this.#lastRequestID, waiter);
    return this.#lastRequestID;
  }

  /** Counts one more caller who shares an open request. */
  addExtraCaller(): void {
    this.#extraCallers += 1;
  }

  /** True until the request is settled. */
  has(requestID: RequestID): boolean {
    return this.#waiters.has(requestID);
  }

  /** Removes and returns the waiter; undefined if the request is already settled. */
  take(requestID: RequestID): Waiter | undefined {
    const waiter = this.#waiters.get(requestID);
    this.#waiters.delete(requestID);
    this.#extraCallers -= waiter?.extraCallers ?? 0;
    return waiter;
  }

  settle(requestID: RequestID, value: unknown): void {
    this.take(requestID)?.settle(value);
  }

  fail(requestID: RequestID, error: Error): void {
    this.take(requestID)?.fail(error);
  }

  /**
   * Fails all requests. If a waiter throws, the others still fail, and then the error is thrown.
   */
  failAll(error: Error): void {
    const waiters = [...this.#waiters.values()];
    this.#waiters.clear();
    this.#extraCallers = 0;
    const thrown: unknown[] = [];
    for (const waiter of waiters) {
      try {
        waiter.fail(error);
      } catch (fault) {
        thrown.push(fault);
      }
    }
    if (thrown.length > 0) throw thrown[0];
  }
}

/**
 * The futures of a leader's entries, by index. Entries are consecutive, so a ring buffer is enough.
 */
export class InFlightEntries {
  readonly #futures = new RingBuffer<EntryFuture | null>(1024);
  readonly #sizes = new RingBuffer<number>(1024);
  #firstIndex = 0;
  #bytes = 0;

  /** Entries that were proposed here and that the FSM has not applied yet. */
  get size(): number {
    return this.#futures.length;
  }

  /** The total size of the in-flight entries. */
  get bytes(): number {
    return this.#bytes;
  }

  get #lastIndex(): number {
    return this.#firstIndex + this.#futures.length - 1;
  }

  /** Adds the future of the next entry; null if no caller waits. */
  push(index: number, future: EntryFuture | null, sizeBytes: number): void {
    if (this.#futures.length === 0) this.#firstIndex = index;
    assert(
      index > this.#lastIndex,
      () => `futures must be added in index order: expected ${this.#lastIndex + 1}, got ${index}`,
    );
    // Pad with null for entries written by other leaders since this node was last the leader.
    while (this.#lastIndex + 1 < index) this.#add(null, 0);
    future?.setIndex(index);
    this.#add(future, sizeBytes);
  }

  #add(future: EntryFuture | null, sizeBytes: number): void {
    this.#futures.push(future);
    this.#sizes.push(sizeBytes);
    this.#bytes += sizeBytes;
  }

  /** Sets the future of the newest entry, which was added without one. */
  bind(index: number, future: EntryFuture): void {
    assert(index === this.#lastIndex, () => `only the newest entry can be bound, got ${index}`);
    this.#futures.pop();
    future.setIndex(index);
    this.#futures.push(future);
  }

  /** Removes and returns the future of entry `index`, and drops those before it. */
  take(index: number): EntryFuture | null {
    while (this.#futures.length > 0 && this.#firstIndex <= index) {
      const future = this.#futures.shift() ?? null;
      this.#bytes -= this.#sizes.shift() ?? 0;
      this.#firstIndex += 1;
      if (this.#firstIndex > index) return future;
    }
    return null;
  }

  /** Fails every future, with an unknown outcome. */
  failAll(error: Error): void {
    this.failAfter(0, error);
  }

  /** Fails the futures of the entries after index `after`, with an unknown outcome. */
  failAfter(after: number, error: Error): void {
    const lost: (EntryFuture | null)[] = [];
    while (this.#futures.length > 0 && this.#lastIndex > after) {
      lost.push(this.#futures.pop() ?? null);
      this.#bytes -= this.#sizes.pop() ?? 0;
    }
    for (const future of lost.reverse()) future?.lost(error);
  }
}
