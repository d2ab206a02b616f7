import { RaftError } from '../../../internal/raft-error.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { DeadlineTimer } from '../../../internal/time/deadline-timer.ts';
import type { MaybePromise } from '../../ports/log.ts';

/** A timer this late means the process was suspended. */
const STALL_MS = 100;
/** Timer ticks per timeout period, to detect a suspension at any point in it. */
const TICKS = 10;
/** Timeout multiplier for snapshots, since a store may sync many gigabytes in one call. */
const SNAPSHOT_TIMEOUT_FACTOR = 10;

/** An operation with a timeout. */
export interface WatchedOperation {
  /** A description, for the error when it times out. */
  readonly what: string;
  readonly timeoutMs: number;
  sinceMs: number;
  /** Time spent waiting for the thread pool since the last saturation report. */
  queuedMs: number;
}

type Report = (watched: WatchedOperation, ms: number) => void;

/**
 * Detects operations that exceed their timeout. All operations share one timer, so the overhead is
 * minimal. Time spent with the process suspended is excluded, because no result could be delivered
 * (invariant 13: allow for process pauses). So is time spent waiting for the thread pool, because
 * the operation could not reach the disk.
 */
export class Watchdog {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #onExpired: Report;
  readonly #onPoolFull: Report;
  readonly #pending = new Set<WatchedOperation>();
  readonly #timer: DeadlineTimer;
  /**
   * When the wait of the pending thread pool probe was last counted, or `null` if there is no
   * probe.
   */
  #countedMs: number | null = null;
  #closed = false;

  /** @param onPoolFull called each time an operation has waited a full timeout for the pool */
  constructor(clock: Clock, timeoutMs: number, onExpired: Report, onPoolFull: Report = () => {}) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#onExpired = onExpired;
    this.#onPoolFull = onPoolFull;
    this.#timer = new DeadlineTimer(clock, (lateMs) => {
      if (lateMs >= STALL_MS) this.#extendDeadlines(lateMs);
      else this.#checkDeadlines();
    });
  }

  begin(what: string, timeoutMs = this.#timeoutMs): WatchedOperation {
    const watched = { what, timeoutMs, sinceMs: this.#clock.monotonicMs(), queuedMs: 0 };
    this.#pending.add(watched);
    // If other operations are pending, the timer is already set and must not be postponed.
    if (this.#pending.size === 1 && !this.#closed) this.#arm(timeoutMs);
    return watched;
  }

  /** Restarts the timeout of an operation that has made progress. */
  progress(watched: WatchedOperation): void {
    watched.sinceMs = this.#clock.monotonicMs();
    watched.queuedMs = 0;
  }

  end(watched: WatchedOperation): void {
    this.#pending.delete(watched);
  }

  /** Watches one step of writing a snapshot, which may have to sync all earlier data. */
  async watchSnapshotStep<T>(what: string, step: MaybePromise<T>): Promise<T> {
    const watched = this.begin(what, SNAPSHOT_TIMEOUT_FACTOR * this.#timeoutMs);
    try {
      return await step;
    } finally {
      this.end(watched);
    }
  }

  /** Stops watching. */
  close(): void {
    this.#closed = true;
    this.#timer.cancel();
    this.#pending.clear();
  }

  #arm(delayMs: number): void {
    this.#timer.set(Math.min(delayMs, this.#timeoutMs / TICKS));
  }

  /** Extends all deadlines after a process suspension, since results may be waiting. */
  #extendDeadlines(lateMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    for (const watched of this.#pending) {
      watched.sinceMs = Math.min(nowMs, watched.sinceMs + lateMs);
    }
    this.#arm(this.#timeoutMs);
  }

  /**
   * Measures how long a task waits for a thread. Repeats immediately while the pool is saturated.
   */
  #probePool(): void {
    if (this.#countedMs !== null || this.#pending.size === 0) return;
    if (this.#clock.afterThreadPool === undefined) return;
    const startMs = this.#clock.monotonicMs();
    this.#countedMs = startMs;
    this.#clock.afterThreadPool(() => {
      this.#countPoolWait();
      this.#countedMs = null;
      if (this.#clock.monotonicMs() - startMs >= STALL_MS) this.#probePool();
    });
  }

  /** Attributes the probe's wait to the thread pool instead of the disk. */
  #countPoolWait(): void {
    if (this.#countedMs === null) return;
    const nowMs = this.#clock.monotonicMs();
    // Count at most about one tick. This runs at every tick, so a longer gap means that the process
    // was suspended.
    const waitedMs = Math.min(nowMs - this.#countedMs, this.#timeoutMs / TICKS + STALL_MS);
    this.#countedMs = nowMs;
    for (const watched of this.#pending) {
      const ms = Math.min(waitedMs, nowMs - watched.sinceMs);
      watched.sinceMs += ms;
      watched.queuedMs += ms;
      if (watched.queuedMs < watched.timeoutMs) continue;
      this.#onPoolFull(watched, watched.queuedMs);
      watched.queuedMs = 0;
    }
  }

  #checkDeadlines(): void {
    this.#countPoolWait();
    const nowMs = this.#clock.monotonicMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const watched of this.#pending) {
      const ageMs = nowMs - watched.sinceMs;
      if (ageMs >= watched.timeoutMs) return this.#onExpired(watched, ageMs);
      nextMs = Math.min(nextMs, watched.timeoutMs - ageMs);
    }
    if (this.#pending.size === 0) return;
    // Do not probe in the last tick: each probe takes time and would keep postponing the deadline.
    if (nextMs > this.#timeoutMs / TICKS) this.#probePool();
    this.#arm(nextMs);
  }
}

/** The error for a store that did not respond while the process was running. */
export function storeTimeoutError(what: string, ageMs: number): RaftError {
  return new RaftError('ERR_STORE_TIMEOUT', `${what} timed out after ${ageMs} ms`);
}
