import type { Logger } from '../../../internal/log/logger.ts';
import { RateLimitedLogger } from '../../../internal/log/rate-limit.ts';
import { RingBuffer } from '../../../internal/ring-buffer.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { DeadlineTimer } from '../../../internal/time/deadline-timer.ts';
import { ErrEnqueueTimeout } from '../../errors.ts';
import { NODE_LIMITS, type NodeLimits } from '../shared/node-limits.ts';

/** The memory charged for a request's future and bookkeeping, in addition to its size. */
const OVERHEAD_BYTES = 512;

/**
 * Finding expired requests requires a scan of the whole queue, so scans are spaced out by the queue
 * length divided by this value, in milliseconds. A full queue would otherwise keep the event loop
 * busy with one scan per deadline.
 */
const REQUESTS_PER_PAUSE_MS = 2048;

const QUEUE_FULL =
  'rejecting requests because too many are waiting: await earlier calls before making more';

/** A request in the queue. */
export interface QueuedRequest {
  /** The deadline, in milliseconds of the node's monotonic clock; 0 for none. */
  readonly deadlineMs: number;
  readonly sizeBytes: number;
  /** True once the caller has aborted; {@link RequestQueue.cancel} removes the request. */
  readonly isCanceled: boolean;
  /** Rejects the request: it was never handled. */
  reject(error: Error): void;
}

/**
 * A FIFO queue of requests for the main loop, each with its own deadline. In Go, callers block on
 * an unbuffered channel; here they hold a future, so the queue needs a memory limit.
 *
 * Requests expire only when the timer fires. `dequeue` returns a request even if its deadline has
 * passed, because the delay may be the caller's own synchronous work.
 */
export class RequestQueue<T extends QueuedRequest> {
  readonly #clock: Clock;
  readonly #limits: NodeLimits;
  readonly #logger: RateLimitedLogger;
  /** Includes canceled requests, which are removed lazily. */
  readonly #requests = new RingBuffer<T>();
  #length = 0;
  /** The total size of the queued requests, without their overhead. */
  #bytes = 0;
  /** Triggers the next scan for expired requests. */
  readonly #timer: DeadlineTimer;
  /** A lower bound on the earliest deadline in the queue, or 0 if there is none. */
  #earliestMs = 0;
  /** When the next scan for expired requests is due; infinite if none is scheduled. */
  #scanAtMs = Number.POSITIVE_INFINITY;
  #noScanBeforeMs = 0;

  constructor(clock: Clock, logger: Logger, limits = NODE_LIMITS) {
    this.#clock = clock;
    this.#limits = limits;
    this.#logger = new RateLimitedLogger(logger);
    this.#timer = new DeadlineTimer(clock, () => {
      // Requests from the current turn get their first chance to be dequeued before they expire.
      const nowMs = clock.monotonicMs();
      clock.afterIO(() => {
        this.#scanAtMs = Number.POSITIVE_INFINITY;
        this.#rejectExpired(nowMs);
        this.watchDeadlines();
      });
    });
  }

  /** The number of queued requests, excluding canceled ones. */
  get length(): number {
    return this.#length;
  }

  /** The memory of the queued requests. */
  get bytes(): number {
    return this.#bytes + this.#length * OVERHEAD_BYTES;
  }

  /** True once the queued requests have reached the memory limit. */
  get isFull(): boolean {
    return this.bytes >= this.#limits.waitingBytes;
  }

  /**
   * Adds `request`, or rejects it immediately if the queue is full. The check ignores the request's
   * own size, so that a barrier is not accepted right after a larger command was rejected.
   */
  enqueue(request: T): boolean {
    if (this.isFull) {
      const fields = { waiting: this.#length, 'limit-bytes': this.#limits.waitingBytes };
      this.#logger.error(QUEUE_FULL, this.#clock.monotonicMs(), fields, QUEUE_FULL);
      request.reject(ErrEnqueueTimeout);
      return false;
    }
    this.#add(request);
    return true;
  }

  /** Frees the capacity held by a request that its caller has aborted. */
  cancel(request: T): void {
    this.#bytes -= request.sizeBytes;
    this.#length -= 1;
    // Removes canceled requests in bulk, because thousands may be canceled at once.
    if (this.#requests.length > 2 * this.#length) this.#retain(() => true);
  }

  /** Returns the next request without removing it. */
  peek(): T | undefined {
    while (this.#requests.at(0)?.isCanceled) this.#requests.shift();
    return this.#requests.at(0);
  }

  /** Yields the queued requests, from the last to the next. */
  *newestFirst(): Generator<T, undefined> {
    for (let at = this.#requests.length - 1; at >= 0; at -= 1) {
      const request = this.#requests.at(at);
      if (request?.isCanceled === false) yield request;
    }
  }

  /** Removes and returns the next request. */
  dequeue(): T | undefined {
    for (
      let request = this.#requests.shift();
      request !== undefined;
      request = this.#requests.shift()
    ) {
      if (request.isCanceled) continue;
      this.#length -= 1;
      this.#bytes -= request.sizeBytes;
      return request;
    }
    this.#earliestMs = 0;
    return undefined;
  }

  /** Starts a timer for the earliest deadline. Call it when requests stay in the queue. */
  watchDeadlines(): void {
    if (this.#earliestMs === 0 || this.#length === 0) return;
    const atMs = Math.max(this.#earliestMs, this.#noScanBeforeMs);
    // Setting the timer again would postpone an expiry that is already due, possibly in every turn.
    if (atMs >= this.#scanAtMs) return;
    this.#scanAtMs = atMs;
    this.#timer.set(atMs - this.#clock.monotonicMs());
  }

  /** Rejects the requests that match the predicate. */
  rejectIf(predicate: (request: T) => boolean, error: Error): void {
    const rejected: T[] = [];
    this.#retain((request) => {
      const isRejected = predicate(request);
      if (isRejected) rejected.push(request);
      return !isRejected;
    });
    for (const request of rejected) request.reject(error);
  }

  /** Rejects all requests, and stops the timer. */
  rejectAll(error: Error): void {
    this.#timer.cancel();
    this.#scanAtMs = Number.POSITIVE_INFINITY;
    for (const request of this.#requests.drain()) if (!request.isCanceled) request.reject(error);
    this.#bytes = 0;
    this.#length = 0;
  }

  #add(request: T): void {
    const { deadlineMs, sizeBytes } = request;
    this.#requests.push(request);
    this.#length += 1;
    this.#bytes += sizeBytes;
    if (deadlineMs === 0) return;
    if (this.#earliestMs === 0 || deadlineMs < this.#earliestMs) this.#earliestMs = deadlineMs;
  }

  #rejectExpired(nowMs: number): void {
    this.rejectIf(({ deadlineMs }) => deadlineMs > 0 && deadlineMs <= nowMs, ErrEnqueueTimeout);
    const pauseMs = Math.floor(this.#length / REQUESTS_PER_PAUSE_MS);
    this.#noScanBeforeMs = this.#clock.monotonicMs() + pauseMs;
  }

  /** Retains the requests that match the predicate, in order, and drops canceled ones. */
  #retain(predicate: (request: T) => boolean): void {
    this.#length = 0;
    this.#bytes = 0;
    this.#earliestMs = 0;
    for (let left = this.#requests.length; left > 0; left -= 1) {
      const request = this.#requests.shift();
      if (request?.isCanceled === false && predicate(request)) this.#add(request);
    }
  }
}
