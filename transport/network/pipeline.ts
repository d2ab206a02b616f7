import { Channel } from '../../internal/channel.ts';
import { type Deferred, newDeferred } from '../../internal/deferred.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { RingBuffer } from '../../internal/ring-buffer.ts';
import { type Clock, systemClock, type TimerHandle } from '../../internal/time/clock.ts';
import { asError, ErrPipelineShutdown } from '../../raft/errors.ts';
import type { AppendEntriesRequest, AppendEntriesResponse } from '../../raft/ports/messages.ts';
import type { AppendFuture, AppendPipeline } from '../../raft/ports/transport.ts';

/** Receives the result of one request: its response or an error. Only the first call counts. */
export type AppendDone = (error: Error | null, response: AppendEntriesResponse | null) => void;

/** The connection of a pipeline. */
export interface PipelineLink {
  /**
   * Sends at once; resolves when another request may be sent, undefined if that is now. `done` may
   * be called at any time.
   */
  send(args: AppendEntriesRequest, done: AppendDone): Promise<void> | undefined;
  /** Releases the connection. */
  close(): void;
}

/** The future of one request in a pipeline. */
export class PendingAppend implements AppendFuture {
  readonly #args: AppendEntriesRequest;
  readonly #start: Date;
  readonly #outcome = newDeferred<Error | null>();
  isSettled = false;
  #response: AppendEntriesResponse | null = null;

  constructor(args: AppendEntriesRequest, start: Date) {
    this.#args = args;
    this.#start = start;
  }

  settle(error: Error | null, response: AppendEntriesResponse | null): void {
    if (this.isSettled) return;
    this.isSettled = true;
    this.#response = response;
    this.#outcome.resolve(error);
  }

  error(): Promise<Error | null> {
    return this.#outcome.promise;
  }

  start(): Date {
    return this.#start;
  }

  request(): AppendEntriesRequest {
    return this.#args;
  }

  response(): AppendEntriesResponse {
    if (this.#response === null) {
      throw new Error('there is no response; await error() first, and see that it gives null');
    }
    return this.#response;
  }
}

/** Options of a {@link BoundedPipeline}. */
export interface PipelineOptions {
  /** Requests that were sent and whose futures the consumer has not received, 2 or more. */
  readonly maxInFlight: number;
  /** Longest time in milliseconds that a send waits for room; 0 for no limit. */
  readonly timeoutMs: number;
  readonly clock?: Clock | undefined;
}

/**
 * A pipeline over any link. Replies may arrive in any order; the consumer receives futures in the
 * order of the requests. With `maxInFlight` of n, the n-th request is still sent at once, but its
 * call returns only after the first future was received, as in Go. A waiting call fails when the
 * pipeline is closed, the link breaks or the time is up, so it cannot wait for ever for a consumer
 * that stopped reading (hashicorp/raft#612).
 */
export class BoundedPipeline implements AppendPipeline {
  readonly #link: PipelineLink;
  readonly #options: PipelineOptions;
  readonly #clock: Clock;
  readonly #consumer: Channel<AppendFuture>;
  /** Requests whose futures the consumer has not received, oldest first. */
  readonly #inFlight = new RingBuffer<PendingAppend>();
  /** Calls that wait for room. */
  readonly #blocked = new Set<Deferred<void>>();
  #isDelivering = false;
  #failure: Error | null = null;

  constructor(link: PipelineLink, options: PipelineOptions) {
    this.#link = link;
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#consumer = new Channel(Math.max(options.maxInFlight - 2, 0));
  }

  async appendEntries(args: AppendEntriesRequest): Promise<AppendFuture> {
    if (this.#failure !== null) throw this.#failure;
    const future = new PendingAppend(args, this.#clock.wallTime());
    this.#inFlight.push(future);
    try {
      const sent = this.#link.send(args, (error, response) => {
        future.settle(error, response);
        this.#deliver();
      });
      if (sent !== undefined) await sent;
    } catch (error) {
      // The failed future keeps its place, so the consumer receives it in order.
      future.settle(asError(error), null);
      this.#deliver();
      throw error;
    }
    const slot = this.#slot();
    if (slot !== undefined) await slot;
    return future;
  }

  consumer(): Channel<AppendFuture> {
    return this.#consumer;
  }

  async close(): Promise<void> {
    if (this.#failure === ErrPipelineShutdown) return;
    this.fail(ErrPipelineShutdown);
    this.#failure = ErrPipelineShutdown;
    for (const future of this.#inFlight.drain()) future.settle(ErrPipelineShutdown, null);
    this.#consumer.close();
    this.#link.close();
  }

  /** The link broke: no more requests can be sent. The link itself fails those in flight. */
  fail(error: Error): void {
    this.#failure ??= error;
    for (const blocked of this.#blocked) blocked.reject(error);
    this.#blocked.clear();
  }

  /** Resolves when fewer than `maxInFlight` requests are in flight; undefined when they are now. */
  #slot(): Promise<void> | undefined {
    const { maxInFlight, timeoutMs } = this.#options;
    if (this.#failure !== null) return Promise.reject(this.#failure);
    if (this.#inFlight.length < maxInFlight) return undefined;
    const blocked = newDeferred<void>();
    this.#blocked.add(blocked);
    if (timeoutMs === 0) return blocked.promise;
    const timer: TimerHandle = this.#clock.setTimer(timeoutMs, () => {
      this.#blocked.delete(blocked);
      blocked.reject(
        new RaftError(
          'ERR_TRANSPORT_TIMEOUT',
          `i/o timeout: expected one of ${maxInFlight} requests in flight to be answered and ` +
            `consumed within ${timeoutMs} ms`,
        ),
      );
    });
    return blocked.promise.finally(() => timer.cancel());
  }

  /** Sends the oldest futures to the consumer, as far as they are settled and there is room. */
  #deliver(): void {
    for (;;) {
      const head = this.#inFlight.at(0);
      if (head === undefined || !head.isSettled || this.#isDelivering) return;
      if (!this.#consumer.trySend(head)) {
        this.#isDelivering = true;
        this.#consumer.send(head).then(
          () => {
            this.#isDelivering = false;
            this.#delivered();
            this.#deliver();
          },
          () => {}, // closed: nobody wants it any more
        );
        return;
      }
      this.#delivered();
    }
  }

  #delivered(): void {
    this.#inFlight.shift();
    if (this.#inFlight.length >= this.#options.maxInFlight) return;
    for (const blocked of this.#blocked) blocked.resolve();
    this.#blocked.clear();
  }
}
