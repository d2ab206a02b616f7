import type { Logger } from '../../internal/log/logger.ts';
import { runMicrotask } from '../../internal/microtask.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { DeadlineTimer } from '../../internal/time/deadline-timer.ts';
import type { TransportLimits } from '../transport-limits.ts';

/** Limits for all incoming connections together. */
export interface ConnectionLimits extends Pick<TransportLimits, 'maxConnections' | 'maxBytes'> {
  /** Longest pause within a message, in milliseconds; detected after at most twice this time. */
  readonly silenceMs: number;
}

/** Longest pause within a message if calls have no time limit. */
export const DEFAULT_SILENCE_MS = 10_000;
/**
 * Minimum time between two warnings: clients that open connections all the time must not fill the
 * log.
 */
const WARNING_INTERVAL_MS = 10_000;

/** What the limits need to know of a connection. */
export interface LimitedConnection {
  /** Bytes of incomplete messages. */
  readonly heldBytes: number;
  /** When it was opened or last began a message, as a number of {@link ConnectionLimiter.now}. */
  readonly lastUse: number;
  readonly hasRequested: boolean;
  /** Called regularly while a message is incomplete; false when it is complete. */
  checkProgress(silenceMs: number): boolean;
  /** There is room for more requests. */
  proceed(): void;
  destroy(): void;
}

/**
 * Limits the resources that clients can use. If there are too many connections or bytes, it closes
 * the connection that has gone longest without starting a request. Members send complete requests
 * all the time, so other clients cannot push them out.
 */
export class ConnectionLimiter {
  readonly #limits: ConnectionLimits;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #connections = new Set<LimitedConnection>();
  readonly #incomplete = new Set<LimitedConnection>();
  /** Runs while there are incomplete messages. */
  readonly #timer: DeadlineTimer;
  #now = 0;
  #heldBytes = 0;
  #queuedBytes = 0;
  #closed = 0;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(limits: ConnectionLimits, clock: Clock, logger: Logger) {
    this.#limits = limits;
    this.#clock = clock;
    this.#logger = logger;
    this.#timer = new DeadlineTimer(clock, () => this.#check());
  }

  /** True when large messages must wait, because the node has too many requests. */
  get isQueueFull(): boolean {
    return this.#queuedBytes >= this.#limits.maxBytes;
  }

  /** A counter that grows with every call. */
  now(): number {
    this.#now += 1;
    return this.#now;
  }

  /** Adds a connection, and closes another if there are too many. */
  add(connection: LimitedConnection): void {
    this.#connections.add(connection);
    if (this.#connections.size <= this.#limits.maxConnections) return;
    // Limit: connections
    const all = [...this.#connections].filter((other) => other !== connection);
    const useless = all.filter((other) => !other.hasRequested);
    this.#close(leastRecent(useless.length > 0 ? useless : all), 'too many connections');
  }

  /** A connection was closed. */
  remove(connection: LimitedConnection): void {
    this.#connections.delete(connection);
    this.#incomplete.delete(connection);
    if (this.#incomplete.size === 0) this.#timer.cancel();
  }

  /** Adds `bytes` to those in incomplete messages; may be negative. */
  hold(bytes: number): void {
    this.#heldBytes += bytes;
    while (bytes > 0 && this.#heldBytes > this.#limits.maxBytes) {
      const holders = [...this.#connections].filter(({ heldBytes }) => heldBytes > 0);
      // The last one may continue, or a message larger than the limit could never arrive.
      if (holders.length < 2) return; // Limit: bytes of a single incomplete message
      // Limit: bytes of incomplete messages
      this.#close(leastRecent(holders), 'too many bytes of incomplete messages');
    }
  }

  /**
   * Adds `bytes` to those of requests in the queue of the node; negative when they are answered.
   */
  queue(bytes: number): void {
    const wasFull = this.isQueueFull;
    this.#queuedBytes += bytes;
    if (!wasFull || this.isQueueFull) return;
    // Limit: bytes of requests in the queue of the node
    runMicrotask(() => {
      for (const connection of this.#connections) connection.proceed();
    });
  }

  /** Checks a connection regularly while a message is incomplete. */
  watch(connection: LimitedConnection): void {
    if (this.#incomplete.size === 0) this.#timer.set(this.#limits.silenceMs);
    this.#incomplete.add(connection);
  }

  #check(): void {
    const watched = [...this.#incomplete];
    this.#incomplete.clear();
    for (const connection of watched) {
      if (connection.checkProgress(this.#limits.silenceMs)) this.watch(connection);
    }
  }

  #close(connection: LimitedConnection | undefined, reason: string): void {
    if (connection === undefined) return;
    connection.destroy();
    this.remove(connection);
    this.#closed += 1;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#warnedMs < WARNING_INTERVAL_MS) return;
    this.#warnedMs = nowMs;
    const error = new RaftError('ERR_TOO_MUCH', reason);
    const fields = { error, closed: this.#closed, open: this.#connections.size };
    this.#logger.warn(
      fields,
      'closed connections that were of no use: is the port open to strangers?',
    );
  }
}

function leastRecent(connections: readonly LimitedConnection[]): LimitedConnection | undefined {
  let least = connections[0];
  for (const connection of connections) {
    if (least === undefined || connection.lastUse < least.lastUse) least = connection;
  }
  return least;
}
