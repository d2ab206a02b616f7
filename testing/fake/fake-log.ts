import { RaftError } from '../../internal/raft-error.ts';
import { captureAsyncContext } from '../../internal/time/async-context.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { isPromiseLike } from '../../internal/type-guards.ts';
import { assertIndex } from '../../internal/validators.ts';
import { asError, ErrRaftShutdown } from '../../raft/errors.ts';
import { type EntryFuture, SettableFuture } from '../../raft/future.ts';
import type { LogInput } from '../../raft/node.ts';
import { copyLog, type Log, type MaybePromise } from '../../raft/ports/log.ts';
import { abortOnSignal, parseTimeout, type Timeout } from '../../raft/timeout.ts';

/** An entry that has no index yet. */
export type NewEntry = Pick<Log, 'type'> & LogInput;

/** Tracks a fake node's applied index and the callers waiting for it to advance. */
class AppliedIndex {
  readonly #waiting = new Map<SettableFuture<void>, number>();
  #index = 1;
  #batchEnd = 1;
  #isClosed = false;

  get index(): number {
    return this.#index;
  }

  /**
   * Call this before applying an entry. Like a real node, a fake one treats the entries that have
   * queued up as one batch, and wakes waiters only when the whole batch has been applied.
   */
  startEntry(lastIndex: number): void {
    if (this.#index >= this.#batchEnd) this.#batchEnd = lastIndex;
  }

  advance(index: number): void {
    this.#index = index;
    if (index < this.#batchEnd) return;
    for (const [future, wanted] of this.#waiting) if (wanted <= index) future.succeed();
  }

  /** See `RaftNode.waitForApplied`. */
  waitFor(index: number, timeout: Timeout): SettableFuture<void> {
    assertIndex('index', index);
    const { timeoutMs, signal } = parseTimeout(timeout);
    const future = new SettableFuture<void>();
    this.#waiting.set(future, index);
    future.whenSettled(() => this.#waiting.delete(future));
    if (timeoutMs > 0) {
      const text = `expected entry ${index} to be applied within ${timeoutMs} ms`;
      const expire = () => future.fail(new RaftError('ERR_READ_TIMEOUT', text));
      const timer = systemClock.setTimer(timeoutMs, expire);
      future.whenSettled(() => timer.cancel());
    }
    abortOnSignal(signal, future, (error) => future.fail(error));
    if (index <= this.#index) future.succeed();
    else if (this.#isClosed) future.fail(ErrRaftShutdown);
    return future;
  }

  /** Fails all current and future waiters. */
  close(): void {
    this.#isClosed = true;
    for (const future of this.#waiting.keys()) future.fail(ErrRaftShutdown);
  }
}

/** Runs tasks serially. A task starts synchronously if the queue is idle. */
class SerialQueue {
  readonly #detached = captureAsyncContext();
  #tail: Promise<void> | null = null;

  /** @param task must not fail */
  run(task: () => MaybePromise<void>): void {
    const pending = this.#detached(() => (this.#tail === null ? task() : this.#tail.then(task)));
    if (!isPromiseLike(pending)) return;
    const tail = Promise.resolve(pending).finally(() => {
      if (this.#tail === tail) this.#tail = null;
    });
    this.#tail = tail;
  }

  /** Queues a task that may fail, and passes its outcome to `done` or `failed`. */
  settle<T>(
    task: () => MaybePromise<T>,
    done: (value: T) => void,
    failed: (error: unknown) => void,
  ): void {
    this.run(() => {
      try {
        const value = task();
        if (isPromiseLike(value)) return Promise.resolve(value).then(done, failed);
        done(value);
      } catch (error) {
        failed(error);
      }
      return undefined;
    });
  }
}

/** A fake node's log. Entries are committed and applied immediately, and are not stored. */
export class FakeLog {
  readonly applied = new AppliedIndex();
  /** Calls to the state machine, in order. */
  readonly work = new SerialQueue();
  term = 1;
  lastIndex = 1;
  readonly #inFlight = new Set<EntryFuture>();
  readonly #failedOnClose = new Set<SettableFuture<void>>();
  readonly #onFatal: (error: Error) => void;
  #isClosed = false;

  /** @param onFatal called if the state machine fails to apply an entry */
  constructor(onFatal: (error: Error) => void) {
    this.#onFatal = onFatal;
  }

  /** Starts the next term, reserving an index for the new leader's no-op entry. */
  beginTerm(): void {
    this.term += 1;
    this.lastIndex += 1;
    const index = this.lastIndex;
    this.work.run(() => {
      if (this.#isClosed) return;
      this.applied.startEntry(this.lastIndex);
      this.applied.advance(index);
    });
  }

  /** Appends an entry, and passes a copy to `run` when all earlier ones are applied. */
  append<Response>(
    { type, data = null, extensions = null }: NewEntry,
    future: EntryFuture<Response>,
    run: (log: Log) => MaybePromise<Response>,
  ): void {
    this.lastIndex += 1;
    const { lastIndex: index, term } = this;
    const appendedAt = systemClock.wallTime();
    const log = copyLog({ index, term, type, data, extensions, appendedAt });
    future.markDequeued();
    future.setIndex(index);
    this.#inFlight.add(future);
    future.whenSettled(() => this.#inFlight.delete(future));
    const finish = (response: Response): void => {
      this.applied.advance(index);
      future.applied(response);
    };
    const fail = (thrown: unknown): void => this.#onFatal(asError(thrown));
    const apply = (): MaybePromise<Response> => {
      if (this.#isClosed) throw ErrRaftShutdown;
      this.applied.startEntry(this.lastIndex);
      return run(log);
    };
    this.work.settle(apply, finish, fail);
  }

  /** Fails pending futures with `reason` and applies no further entries. */
  close(reason: Error): void {
    this.#isClosed = true;
    this.failInFlight(reason);
    this.applied.close();
    for (const future of this.#failedOnClose) future.fail(ErrRaftShutdown);
  }

  /** Fails `future` as soon as the log is closed, even if the state machine is still busy. */
  failOnClose(future: SettableFuture<void>): void {
    this.#failedOnClose.add(future);
    future.whenSettled(() => this.#failedOnClose.delete(future));
    if (this.#isClosed) future.fail(ErrRaftShutdown);
  }

  /** Fails the futures of entries that are not applied yet. The entries are still applied. */
  failInFlight(error: Error): void {
    for (const future of this.#inFlight) future.lost(error);
  }
}
