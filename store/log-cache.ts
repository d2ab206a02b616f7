import { invalidArgument } from '../internal/checks.ts';
import { RaftError } from '../internal/raft-error.ts';
import { checkParts } from '../raft/arguments.ts';
import { asError } from '../raft/errors.ts';
import {
  type CommitTrackingLogStore,
  type ConfigurationTrackingLogStore,
  isCommitTracking,
  isConfigurationTracking,
  isMonotonicStore,
  isRangeReading,
  isTailReplacing,
  type Log,
  type LogStore,
  type MaybePromise,
  type MonotonicLogStore,
  type RangeReadingLogStore,
  type TailReplacingLogStore,
} from '../raft/ports/log.ts';
import { type Meter, supportsMeter, type WithMeter } from '../raft/ports/metrics.ts';
import { collectRange } from './arguments.ts';

/** Wraps an error like hashicorp/raft; keeps the code of the cause, which callers compare. */
function wrapped(thrown: unknown): RaftError {
  const cause = asError(thrown);
  const code = cause instanceof RaftError ? cause.code : 'ERR_STORE_WRITE';
  const text = `unable to store logs within log store, err: ${JSON.stringify(cause.message)}`;
  return new RaftError(code, text, { cause });
}

/**
 * Keeps the entries written last in memory, in front of any log store: a ring in which index i lies
 * at slot i mod capacity. Entries are shared with the caller, not copied. It has the optional
 * abilities of the wrapped store. Go: `LogCache`.
 */
export class LogCache implements LogStore, MonotonicLogStore, WithMeter {
  /** Set when the wrapped store can replace a tail in one write. */
  readonly replaceTail?: TailReplacingLogStore['replaceTail'];
  /** Set when the wrapped store can read a range in one call. */
  readonly getLogRange?: RangeReadingLogStore['getLogRange'];
  /** Set, like `getCommitIndex`, when the wrapped store keeps the commit index. */
  readonly stageCommitIndex?: CommitTrackingLogStore['stageCommitIndex'];
  /** The commit index in the wrapped store. */
  readonly getCommitIndex?: CommitTrackingLogStore['getCommitIndex'];
  /** Set when the wrapped store knows where the configurations are. */
  readonly getTrackedIndexes?: ConfigurationTrackingLogStore['getTrackedIndexes'];
  /** @internal That of the wrapped store. */
  readonly diskReport: LogStore['diskReport'];
  readonly #store: LogStore;
  readonly #slots: (Log | undefined)[];
  /** Counts deletions: a write that started before a deletion must not fill the cache. */
  #generation = 0;

  /** Prefer {@link newLogCache}. */
  constructor(capacity: number, store: LogStore) {
    if (!Number.isSafeInteger(capacity) || capacity <= 0)
      throw invalidArgument('capacity must be positive');
    checkParts({ store });
    this.#store = store;
    this.diskReport = store.diskReport;
    this.#slots = new Array<Log | undefined>(capacity).fill(undefined);
    if (isTailReplacing(store)) {
      this.replaceTail = (from, logs) => {
        this.#forget(from, Number.MAX_SAFE_INTEGER);
        return this.#write(logs, () => store.replaceTail(from, logs));
      };
    }
    if (isRangeReading(store)) {
      this.getLogRange = (first, last, maxBytes) =>
        collectRange(first, last, maxBytes, (index) => this.#cached(index)) ??
        store.getLogRange(first, last, maxBytes);
    }
    if (isCommitTracking(store)) {
      this.stageCommitIndex = (index) => store.stageCommitIndex(index);
      this.getCommitIndex = () => store.getCommitIndex();
    }
    if (isConfigurationTracking(store)) this.getTrackedIndexes = () => store.getTrackedIndexes();
  }

  /** Records the metrics of the wrapped store with `meter`, if it has any. */
  useMeter(meter: Meter): void {
    if (supportsMeter(this.#store)) this.#store.useMeter(meter);
  }

  /** True when the wrapped store cannot hold gaps. Go: `LogCache.IsMonotonic`. */
  isMonotonic(): boolean {
    return isMonotonicStore(this.#store);
  }

  /** The first index of the wrapped store. Go: `LogCache.FirstIndex`. */
  firstIndex(): MaybePromise<number> {
    return this.#store.firstIndex();
  }

  /** The last index of the wrapped store. Go: `LogCache.LastIndex`. */
  lastIndex(): MaybePromise<number> {
    return this.#store.lastIndex();
  }

  /**
   * The entry at `index`, from memory when it is there. Throws or rejects with `ErrLogNotFound`
   * when there is none. Entries that had to be read are not kept. Go: `LogCache.GetLog`.
   */
  getLog(index: number): MaybePromise<Log> {
    return this.#cached(index) ?? this.#store.getLog(index);
  }

  /** Stores one entry; see {@link LogCache.storeLogs}. Go: `LogCache.StoreLog`. */
  storeLog(log: Log): Promise<void> {
    return this.storeLogs([log]);
  }

  /**
   * Stores entries in the wrapped store and, once that has succeeded, in memory. Fails with the
   * text `unable to store logs within log store, err: ...` and the code and cause of the store's
   * error. Go: `LogCache.StoreLogs`.
   */
  storeLogs(logs: readonly Log[]): Promise<void> {
    return this.#write(logs, () => this.#store.storeLogs(logs));
  }

  /** Forgets and deletes from `min` to `max`, both included. Go: `LogCache.DeleteRange`. */
  deleteRange(min: number, max: number): MaybePromise<void> {
    this.#forget(min, max);
    return this.#store.deleteRange(min, max);
  }

  async #write(logs: readonly Log[], call: () => MaybePromise<void>): Promise<void> {
    const generation = this.#generation;
    try {
      await call();
    } catch (thrown) {
      throw wrapped(thrown);
    }
    const isCurrent = generation === this.#generation;
    for (const log of logs) this.#slots[this.#slot(log.index)] = isCurrent ? log : undefined;
  }

  #forget(min: number, max: number): void {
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
 * A cache of `capacity` entries (1 or more) in front of `store`. Throws `ERR_INVALID_ARGUMENT` with
 * the text `capacity must be positive`. Go: `NewLogCache`.
 */
export function newLogCache(capacity: number, store: LogStore): LogCache {
  return new LogCache(capacity, store);
}
