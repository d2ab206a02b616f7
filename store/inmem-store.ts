import { copyBytes } from '../internal/bytes.ts';
import { assertBytes, assertIndex, assertPositiveInteger } from '../internal/validators.ts';
import { ErrKeyNotFound, ErrLogNotFound } from '../raft/errors.ts';
import {
  type CommitTrackingLogStore,
  type Log,
  logForCaller,
  logsForCaller,
  type RangeReadingLogStore,
  SHARED_READ,
  type SharedRead,
  type TailReplacingLogStore,
} from '../raft/ports/log.ts';
import type { AtomicStableStore, StableWrite } from '../raft/ports/stable.ts';
import { checkLogs, checkRange, checkWrites, collectRange } from './arguments.ts';
import { StagedCommitIndex } from './staged-commit-index.ts';

/** Converts bytes to a `Map` key, even if they are not valid UTF-8. */
function mapKey(key: Uint8Array): string {
  return assertBytes('key', key).join();
}

/**
 * An in-memory log and stable store for tests and simulations. All data is lost when the process
 * exits. Methods are synchronous, and entries are stored by reference. Go: `InmemStore`.
 */
export class InmemStore implements TailReplacingLogStore, RangeReadingLogStore, AtomicStableStore {
  /** @internal */
  readonly sharedRead: SharedRead = SHARED_READ;
  /** @internal */
  readonly lifetime = 'process';
  readonly #logs = new Map<number, Log>();
  readonly #values = new Map<string, Uint8Array>();
  readonly #numbers = new Map<string, number>();
  #first = 0;
  #last = 0;

  /** Returns the lowest stored index, or 0 if the log is empty. Go: `FirstIndex`. */
  firstIndex(): number {
    return this.#first;
  }

  /** Returns the highest stored index, or 0 if the log is empty. Go: `LastIndex`. */
  lastIndex(): number {
    return this.#last;
  }

  /** Returns a copy of the entry at `index`, or throws `ErrLogNotFound`. Go: `GetLog`. */
  getLog(index: number): Log;
  /** @internal */
  getLog(index: number, shared?: SharedRead): Log;
  getLog(index: number, shared?: SharedRead): Log {
    const log = this.#logs.get(index);
    if (log === undefined) throw ErrLogNotFound;
    return logForCaller(log, shared);
  }

  /** Returns entries `first` to `last`; see {@link RangeReadingLogStore.getLogRange}. */
  getLogRange(first: number, last: number, maxBytes: number): Log[];
  /** @internal */
  getLogRange(first: number, last: number, maxBytes: number, shared?: SharedRead): Log[];
  getLogRange(first: number, last: number, maxBytes: number, shared?: SharedRead): Log[] {
    const logs = collectRange(first, last, maxBytes, (index) => this.#logs.get(index));
    if (logs === undefined) throw ErrLogNotFound;
    return logsForCaller(logs, shared);
  }

  /** Stores one entry. Throws `ERR_INVALID_ARGUMENT` for a bad index or term. Go: `StoreLog`. */
  storeLog(log: Log): void {
    this.storeLogs([log]);
  }

  /** Stores entries atomically. Throws `ERR_INVALID_ARGUMENT` like `storeLog`. Go: `StoreLogs`. */
  storeLogs(logs: readonly Log[]): void {
    checkLogs(logs);
    this.#insert(logs);
  }

  /** Deletes entries `min` to `max`, inclusive. Go: `DeleteRange`. */
  deleteRange(min: number, max: number): void {
    checkRange(min, max);
    this.#delete(min, max);
  }

  /** Replaces all entries at or after `from` with `logs`. No Go equivalent. */
  replaceTail(from: number, logs: readonly Log[]): void {
    assertPositiveInteger('from', from);
    checkLogs(logs, from);
    this.#delete(from, this.#last);
    this.#insert(logs);
  }

  /** Stores a copy of `value` under `key`. Go: `Set`. */
  set(key: Uint8Array, value: Uint8Array): void {
    this.#values.set(mapKey(key), copyBytes(assertBytes('value', value)));
  }

  /** Returns the value of `key`, or throws `ErrKeyNotFound`. Go: `Get`. */
  get(key: Uint8Array): Uint8Array {
    const value = this.#values.get(mapKey(key));
    if (value === undefined) throw ErrKeyNotFound;
    return copyBytes(value);
  }

  /**
   * Stores an integer from 0 to 2^53-1 in a separate key space, invisible to `get`. Go:
   * `SetUint64`.
   */
  setUint64(key: Uint8Array, value: number): void {
    assertIndex('value', value);
    this.#numbers.set(mapKey(key), value);
  }

  /** Returns the number stored under `key`, or 0 if it is unset. Go: `GetUint64`. */
  getUint64(key: Uint8Array): number {
    return this.#numbers.get(mapKey(key)) ?? 0;
  }

  /** Stores several values atomically. No Go equivalent. */
  setMany(writes: readonly StableWrite[]): void {
    checkWrites(writes);
    for (const { key, value } of writes) {
      if (typeof value === 'number') this.setUint64(key, value);
      else this.set(key, value);
    }
  }

  #insert(logs: readonly Log[]): void {
    for (const log of logs) {
      this.#logs.set(log.index, log);
      if (this.#first === 0 || log.index < this.#first) this.#first = log.index;
      if (log.index > this.#last) this.#last = log.index;
    }
  }

  #delete(min: number, max: number): void {
    const start = Math.max(min, this.#first);
    const end = Math.min(max, this.#last);
    if (start > end) return;
    if (end - start < this.#logs.size) {
      for (let index = start; index <= end; index += 1) this.#logs.delete(index);
    } else {
      for (const index of this.#logs.keys())
        if (index >= start && index <= end) this.#logs.delete(index);
    }
    if (this.#logs.has(this.#first) && this.#logs.has(this.#last)) return;
    if (start === this.#first && this.#logs.has(end + 1)) this.#first = end + 1;
    else if (end === this.#last && this.#logs.has(start - 1)) this.#last = start - 1;
    else this.#recomputeBounds();
  }

  /** Recomputes the first and last index with a full scan, because the log may have gaps. */
  #recomputeBounds(): void {
    this.#first = 0;
    this.#last = 0;
    for (const index of this.#logs.keys()) {
      if (this.#first === 0 || index < this.#first) this.#first = index;
      if (index > this.#last) this.#last = index;
    }
  }

  /** Allows `await using`, although this store has nothing to close. No Go equivalent. */
  async [Symbol.asyncDispose](): Promise<void> {}
}

/**
 * An {@link InmemStore} that also tracks the commit index, for testing
 * `Config.restoreCommittedLogs`. Go: `InmemCommitTrackingStore` (added after v1.7.3).
 */
export class InmemCommitTrackingStore extends InmemStore implements CommitTrackingLogStore {
  readonly #staged = new StagedCommitIndex();
  #commitIndex = 0;

  /**
   * Stages a commit index, to be stored with the next batch of entries.
   * Go: `StageCommitIndex`.
   */
  stageCommitIndex(index: number): void {
    this.#staged.stage(index);
  }

  /**
   * Returns the commit index stored with the last entry, or 0 if there is none. Go:
   * `GetCommitIndex`.
   */
  getCommitIndex(): number {
    return Math.min(this.#commitIndex, this.lastIndex());
  }

  override storeLogs(logs: readonly Log[]): void {
    super.storeLogs(logs);
    if (logs.length > 0) this.#commitIndex = this.#staged.takeFor(logs);
  }

  override deleteRange(min: number, max: number): void {
    super.deleteRange(min, max);
    this.#staged.invalidateRange(min, max);
  }

  override replaceTail(from: number, logs: readonly Log[]): void {
    super.replaceTail(from, logs);
    this.#staged.invalidateRange(from);
    if (logs.length > 0) this.#commitIndex = this.#staged.takeFor(logs);
  }
}

/** Creates an empty in-memory store. Go: `NewInmemStore`. */
export function newInmemStore(): InmemStore {
  return new InmemStore();
}

/**
 * Creates an empty in-memory store that tracks the commit index. Go: `NewInmemCommitTrackingStore`
 * (added after v1.7.3).
 */
export function newInmemCommitTrackingStore(): InmemCommitTrackingStore {
  return new InmemCommitTrackingStore();
}
