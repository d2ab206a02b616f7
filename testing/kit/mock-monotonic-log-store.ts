import { RaftError } from '../../internal/raft-error.ts';
import { isPromiseLike } from '../../internal/type-guards.ts';
import { checkComponents } from '../../raft/arguments.ts';
import type { Log, LogStore, MaybePromise, MonotonicLogStore } from '../../raft/ports/log.ts';

/**
 * Wraps a log store to make it monotonic (no gaps), for tests. Go's version only reports the
 * property; this one also rejects gaps if the wrapped store is synchronous, like `InmemStore`. Go:
 * `MockMonotonicLogStore`.
 */
export class MockMonotonicLogStore implements LogStore, MonotonicLogStore {
  /** @internal */
  readonly lifetime: LogStore['lifetime'];
  readonly #store: LogStore;

  /** @param store the store to wrap */
  constructor(store: LogStore) {
    checkComponents({ store });
    this.#store = store;
    this.lifetime = store.lifetime;
  }

  /** Always returns true. Go: `MockMonotonicLogStore.IsMonotonic`. */
  isMonotonic(): boolean {
    return true;
  }

  /**
   * Returns the lowest stored index, or 0 if the log is empty.
   * Go: `MockMonotonicLogStore.FirstIndex`.
   */
  firstIndex(): MaybePromise<number> {
    return this.#store.firstIndex();
  }

  /**
   * Returns the highest stored index, or 0 if the log is empty.
   * Go: `MockMonotonicLogStore.LastIndex`.
   */
  lastIndex(): MaybePromise<number> {
    return this.#store.lastIndex();
  }

  /**
   * Returns the entry at `index`, or fails with `ErrLogNotFound`. Go:
   * `MockMonotonicLogStore.GetLog`.
   */
  getLog(index: number): MaybePromise<Log> {
    return this.#store.getLog(index);
  }

  /**
   * Stores one entry; see {@link MockMonotonicLogStore.storeLogs}.
   * Go: `MockMonotonicLogStore.StoreLog`.
   */
  storeLog(log: Log): MaybePromise<void> {
    return this.storeLogs([log]);
  }

  /**
   * Stores entries. Throws `ERR_LOG_NOT_MONOTONIC`, and stores none, if they leave a gap. Go:
   * `MockMonotonicLogStore.StoreLogs`.
   */
  storeLogs(logs: readonly Log[]): MaybePromise<void> {
    const last = this.#store.lastIndex();
    if (!isPromiseLike(last)) assertContiguous(last, logs);
    return this.#store.storeLogs(logs);
  }

  /** Deletes entries `min` to `max`, inclusive. Go: `MockMonotonicLogStore.DeleteRange`. */
  deleteRange(min: number, max: number): MaybePromise<void> {
    return this.#store.deleteRange(min, max);
  }
}

function assertContiguous(lastIndex: number, logs: readonly Log[]): void {
  let before = lastIndex;
  for (const { index } of logs) {
    if (before !== 0 && index !== before + 1) {
      const text = `expected the entry ${before + 1} to follow ${before}, got ${index}`;
      throw new RaftError('ERR_LOG_NOT_MONOTONIC', text);
    }
    before = index;
  }
}
