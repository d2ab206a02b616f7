import { invalidArgument } from '../internal/checks.ts';
import { RaftError } from '../internal/raft-error.ts';
import { isPromiseLike } from '../internal/type-guards.ts';
import { checkComponents } from '../raft/arguments.ts';
import { asError } from '../raft/errors.ts';
import {
  type CommitTrackingLogStore,
  type ConfigurationTrackingLogStore,
  getSharedLog,
  getSharedLogRange,
  isCommitTracking,
  isConfigurationTracking,
  isMonotonicStore,
  isRangeReading,
  isTailReplacing,
  type Log,
  type LogStore,
  logForCaller,
  logsForCaller,
  type MaybePromise,
  type MonotonicLogStore,
  type RangeReadingLogStore,
  SHARED_READ,
  type SharedRead,
  type TailReplacingLogStore,
} from '../raft/ports/log.ts';
import { type Meter, supportsMeter, type WithMeter } from '../raft/ports/metrics.ts';
import { collectRange } from './arguments.ts';

/** Wraps an error like hashicorp/raft. Keeps the original code, because callers check it. */
function wrapStoreError(thrown: unknown): RaftError {
  const cause = asError(thrown);
  const code = cause instanceof RaftError ? cause.code : 'ERR_STORE_WRITE';
  const text = `unable to store logs within log store, err: ${JSON.stringify(cause.message)}`;
  return new RaftError(code, text, { cause });
}

/** Converts a store's result, without delaying a synchronous one. */
function mapResult<T>(result: MaybePromise<T>, convert: (value: T) => T): MaybePromise<T> {
  return isPromiseLike(result) ? Promise.resolve(result).then(convert) : convert(result);
}

/**
 * A write-through cache of the most recently written entries, for any log store. It is a ring
 * buffer indexed by log index modulo capacity, and holds entries by reference. It exposes the same
 * optional capabilities as the wrapped store. Go: `LogCache`.
 */
export class LogCache implements LogStore, MonotonicLogStore, WithMeter {
  /** Atomically replaces a log suffix. Present only if the wrapped store supports it. */
  readonly replaceTail?: TailReplacingLogStore['replaceTail'];
  /** Reads a range of entries. Present only if the wrapped store supports it. */
  readonly getLogRange?: RangeReadingLogStore['getLogRange'];
  /** Stages a commit index. Present only if the wrapped store tracks the commit index. */
  readonly stageCommitIndex?: CommitTrackingLogStore['stageCommitIndex'];
  /** Returns the stored commit index. Present only if the wrapped store tracks it. */
  readonly getCommitIndex?: CommitTrackingLogStore['getCommitIndex'];
  /** Returns the tracked indexes. Present only if the wrapped store tracks configurations. */
  readonly getTrackedIndexes?: ConfigurationTrackingLogStore['getTrackedIndexes'];
  /** @internal The wrapped store's disk report. */
  readonly diskReport: LogStore['diskReport'];
  /** @internal */
  readonly measureSpace: LogStore['measureSpace'];
  /** @internal */
  readonly lifetime: LogStore['lifetime'];
  /** @internal */
  readonly sharedRead: SharedRead = SHARED_READ;
  readonly #store: LogStore;
  readonly #slots: (Log | undefined)[];
  /** Counts deletions: a write that started before a deletion must not fill the cache. */
  #generation = 0;

  /** Creates a cache. Prefer {@link newLogCache}. */
  constructor(capacity: number, store: LogStore) {
    if (!Number.isSafeInteger(capacity) || capacity <= 0)
      throw invalidArgument('capacity must be positive');
    checkComponents({ store });
    this.#store = store;
    this.diskReport = store.diskReport;
    this.lifetime = store.lifetime;
    this.measureSpace = store.measureSpace?.bind(store);
    this.#slots = new Array<Log | undefined>(capacity).fill(undefined);
    if (isTailReplacing(store)) {
      this.replaceTail = (from, logs) => {
        this.#evict(from, Number.MAX_SAFE_INTEGER);
        return this.#write(logs, () => store.replaceTail(from, logs));
      };
    }
    if (isRangeReading(store)) {
      this.getLogRange = (first, last, maxBytes, shared?: SharedRead) => {
        const found =
          collectRange(first, last, maxBytes, (index) => this.#cached(index)) ??
          getSharedLogRange(store, first, last, maxBytes);
        return mapResult(found, (logs) => logsForCaller(logs, shared));
      };
    }
    if (isCommitTracking(store)) {
      this.stageCommitIndex = (index) => store.stageCommitIndex(index);
      this.getCommitIndex = () => store.getCommitIndex();
    }
    if (isConfigurationTracking(store)) this.getTrackedIndexes = () => store.getTrackedIndexes();
  }

  /** Passes `meter` to the wrapped store, if that store records metrics. */
  useMeter(meter: Meter): void {
    if (supportsMeter(this.#store)) this.#store.useMeter(meter);
  }

  /** Returns whether the wrapped store requires contiguous indexes. Go: `LogCache.IsMonotonic`. */
  isMonotonic(): boolean {
    return isMonotonicStore(this.#store);
  }

  /** Returns the wrapped store's first index. Go: `LogCache.FirstIndex`. */
  firstIndex(): MaybePromise<number> {
    return this.#store.firstIndex();
  }

  /** Returns the wrapped store's last index. Go: `LogCache.LastIndex`. */
  lastIndex(): MaybePromise<number> {
    return this.#store.lastIndex();
  }

  /**
   * Returns a copy of the entry at `index`, from the cache if possible. A miss does not populate
   * the cache. Throws or rejects with `ErrLogNotFound` if the entry does not exist.
   * Go: `LogCache.GetLog`.
   */
  getLog(index: number): MaybePromise<Log>;
  /** @internal */
  getLog(index: number, shared?: SharedRead): MaybePromise<Log>;
  getLog(index: number, shared?: SharedRead): MaybePromise<Log> {
    const found = this.#cached(index) ?? getSharedLog(this.#store, index);
    return mapResult(found, (log) => logForCaller(log, shared));
  }

  /** Stores one entry; see {@link LogCache.storeLogs}. Go: `LogCache.StoreLog`. */
  storeLog(log: Log): Promise<void> {
    return this.storeLogs([log]);
  }

  /**
   * Writes entries to the wrapped store and caches them on success. On failure, rejects with
   * `unable to store logs within log store, err: ...`, keeping the store's error as `cause` and
   * reusing its code. Go: `LogCache.StoreLogs`.
   */
  storeLogs(logs: readonly Log[]): Promise<void> {
    return this.#write(logs, () => this.#store.storeLogs(logs));
  }

  /** Evicts and deletes entries `min` to `max`, inclusive. Go: `LogCache.DeleteRange`. */
  deleteRange(min: number, max: number): MaybePromise<void> {
    this.#evict(min, max);
    return this.#store.deleteRange(min, max);
  }

  async #write(logs: readonly Log[], call: () => MaybePromise<void>): Promise<void> {
    const generation = this.#generation;
    try {
      await call();
    } catch (thrown) {
      throw wrapStoreError(thrown);
    }
    const isCurrent = generation === this.#generation;
    for (const log of logs) this.#slots[this.#slot(log.index)] = isCurrent ? log : undefined;
  }

  #evict(min: number, max: number): void {
    this.#generation += 1;
    for (const [slot, log] of this.#slots.entries()) {
      if (log !== undefined && log.index >= min && log.index <= max) this.#slots[slot] = undefined;
    }
  }

  #slot(index: number): number {
    return index % this.#slots.length;
  }

  #cached(index: number): Log | undefined {
    const log = this.#slots[this.#slot(index)];
    return log?.index === index ? log : undefined;
  }
}

/**
 * Creates a cache of `capacity` entries in front of `store`. Throws `ERR_INVALID_ARGUMENT`
 * (`capacity must be positive`) unless `capacity` is an integer of 1 or more. Go: `NewLogCache`.
 */
export function newLogCache(capacity: number, store: LogStore): LogCache {
  return new LogCache(capacity, store);
}
