import { RaftError } from '../../internal/raft-error.ts';
import { readIndex } from '../../internal/readers.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { ErrRaftShutdown } from '../../raft/errors.ts';
import { type Future, SettableFuture } from '../../raft/future.ts';
import { giveUpOn, parseTimeout, type Timeout } from '../../raft/timeout.ts';

/** The last entry that a fake node has applied, and the callers that wait for a later one. */
export class AppliedIndex {
  readonly #waiting = new Map<SettableFuture<void>, number>();
  #index = 1;
  #isClosed = false;

  get index(): number {
    return this.#index;
  }

  advance(index: number): void {
    this.#index = index;
    for (const [future, wanted] of this.#waiting) if (wanted <= index) future.succeed();
  }

  /** See `RaftNode.untilApplied`. */
  until(index: number, timeout: Timeout): Future<void> {
    readIndex('index', index);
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
    giveUpOn(signal, future, (error) => future.fail(error));
    if (this.#isClosed) future.fail(ErrRaftShutdown);
    else if (index <= this.#index) future.succeed();
    return future;
  }

  /** Fails all callers that wait, and all later ones. */
  close(): void {
    this.#isClosed = true;
    for (const future of this.#waiting.keys()) future.fail(ErrRaftShutdown);
  }
}
