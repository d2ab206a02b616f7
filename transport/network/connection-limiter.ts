import type { Logger } from '../../internal/log/logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { DeadlineTimer } from '../../internal/time/deadline-timer.ts';
import { runMicrotask } from '../../internal/time/microtask.ts';
import type { TransportLimits } from '../transport-limits.ts';

/** Limits shared by all incoming connections. */
export interface ConnectionLimits extends Pick<TransportLimits, 'maxConnections' | 'maxBytes'> {
  /** How long a client may stall mid-message, in milliseconds. Detection can take twice as long. */
  readonly silenceMs: number;
}

/** The stall timeout used when the RPC timeout is disabled. */
export const DEFAULT_STALL_TIMEOUT_MS = 10_000;
/** Minimum interval between warnings, so that connection churn cannot flood the log. */
const WARNING_INTERVAL_MS = 10_000;

/** A connection managed by the limiter. */
export interface LimitedConnection {
  /** True if the connection is waiting for the rest of a message, and not for the node. */
  isMidMessage(): boolean;
  /** Called when a partial message has stalled. Logs the timeout and closes the connection. */
  timedOut(silenceMs: number): void;
  /** Called when the request queue has capacity again. */
  proceed?(): void;
  destroy(): void;
}

/** Per-connection accounting. The connection itself sets the two boolean flags. */
export interface ConnectionUsage {
  readonly connection: LimitedConnection;
  /** Bytes of incomplete messages. */
  bufferedBytes: number;
  /** The value of a shared counter when the connection opened or last started a message. */
  lastUse: number;
  hasRequested: boolean;
  /** True when bytes arrived since the last check. */
  hasProgressed: boolean;
}

/**
 * Limits the resources that clients can use. If there are too many connections or bytes, it closes
 * the connection that has gone longest without starting a request. Members send complete requests
 * all the time, so other clients cannot get them evicted.
 */
export class ConnectionLimiter {
  readonly #limits: ConnectionLimits;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #connections = new Set<ConnectionUsage>();
  readonly #incomplete = new Set<ConnectionUsage>();
  /** Runs while there are incomplete messages. */
  readonly #timer: DeadlineTimer;
  #uses = 0;
  #bufferedBytes = 0;
  #queuedBytes = 0;
  #evictedCount = 0;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(limits: ConnectionLimits, clock: Clock, logger: Logger) {
    this.#limits = limits;
    this.#clock = clock;
    this.#logger = logger;
    this.#timer = new DeadlineTimer(clock, () => this.#checkStalls());
  }

  /** True when queued requests have reached `maxBytes`. Large messages must then wait. */
  get isQueueFull(): boolean {
    return this.#queuedBytes >= this.#limits.maxBytes;
  }

  /** Adds a connection, and closes another if there are too many. */
  add(connection: LimitedConnection): ConnectionUsage {
    const usage = {
      connection,
      bufferedBytes: 0,
      lastUse: 0,
      hasRequested: false,
      hasProgressed: false,
    };
    this.touch(usage);
    this.#connections.add(usage);
    if (this.#connections.size <= this.#limits.maxConnections) return usage;
    const all = [...this.#connections].filter((other) => other !== usage);
    const unused = all.filter((other) => !other.hasRequested);
    this.#evictLeastRecent(unused.length > 0 ? unused : all, 'too many connections');
    return usage;
  }

  /** Marks a connection as most recently used. Call when it starts a message. */
  touch(usage: ConnectionUsage): void {
    this.#uses += 1;
    usage.lastUse = this.#uses;
  }

  /** Stops tracking a closed connection. */
  remove(usage: ConnectionUsage): void {
    this.setBufferedBytes(usage, 0);
    this.#connections.delete(usage);
    this.#incomplete.delete(usage);
    if (this.#incomplete.size === 0) this.#timer.cancel();
  }

  /** Records a connection's buffered bytes of incomplete messages. May evict any connection. */
  setBufferedBytes(usage: ConnectionUsage, bytes: number): void {
    const deltaBytes = bytes - usage.bufferedBytes;
    if (deltaBytes === 0 || !this.#connections.has(usage)) return;
    usage.bufferedBytes = bytes;
    this.#bufferedBytes += deltaBytes;
    while (deltaBytes > 0 && this.#bufferedBytes > this.#limits.maxBytes) {
      const holders = [...this.#connections].filter(({ bufferedBytes }) => bufferedBytes > 0);
      // Keep the last such connection, or a message larger than the limit could never arrive.
      if (holders.length < 2) return;
      this.#evictLeastRecent(holders, 'too many bytes of incomplete messages');
    }
  }

  /** Adjusts the total size of queued requests. Pass negative `bytes` when one completes. */
  addQueuedBytes(bytes: number): void {
    const wasFull = this.isQueueFull;
    this.#queuedBytes += bytes;
    if (!wasFull || this.isQueueFull) return;
    runMicrotask(() => {
      for (const { connection } of this.#connections) connection.proceed?.();
    });
  }

  /** Monitors a connection for stalls for as long as it has a partial message. */
  watch(usage: ConnectionUsage): void {
    if (!usage.connection.isMidMessage()) return;
    if (this.#incomplete.size === 0) this.#timer.set(this.#limits.silenceMs);
    this.#incomplete.add(usage);
  }

  #checkStalls(): void {
    const watched = [...this.#incomplete];
    this.#incomplete.clear();
    for (const usage of watched) {
      const { connection, hasProgressed } = usage;
      if (!connection.isMidMessage()) continue;
      usage.hasProgressed = false;
      if (hasProgressed) this.watch(usage);
      else connection.timedOut(this.#limits.silenceMs);
    }
  }

  #evictLeastRecent(candidates: readonly ConnectionUsage[], reason: string): void {
    const [usage] = candidates.toSorted((a, b) => a.lastUse - b.lastUse);
    if (usage === undefined) return;
    usage.connection.destroy();
    this.remove(usage);
    this.#evictedCount += 1;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#warnedMs < WARNING_INTERVAL_MS) return;
    this.#warnedMs = nowMs;
    const error = new RaftError('ERR_RESOURCE_EXHAUSTED', reason);
    const fields = { error, closed: this.#evictedCount, open: this.#connections.size };
    this.#logger.warn(
      fields,
      'evicted idle connections; check whether the port is exposed to untrusted clients',
    );
  }
}
