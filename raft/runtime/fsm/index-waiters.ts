import type { Awaited } from '../../timeout.ts';

interface IndexWaiter {
  readonly index: number;
  readonly wake: () => void;
  readonly fail: (error: Error) => void;
}

/** The callers that wait until the FSM has finished an index. */
export class IndexWaiters {
  readonly #waiters = new Set<IndexWaiter>();

  /** @param caller removed when it cancels: the FSM may not reach `index` for days */
  until(index: number, caller?: Awaited): Promise<void> {
    return new Promise((wake, fail) => {
      const waiter = { index, wake, fail };
      this.#waiters.add(waiter);
      caller?.whenSettled(() => this.#waiters.delete(waiter));
    });
  }

  wakeUpTo(index: number): void {
    for (const waiter of this.#waiters) {
      if (waiter.index > index) continue;
      this.#waiters.delete(waiter);
      waiter.wake();
    }
  }

  failAll(error: Error): void {
    for (const { fail } of this.#waiters) fail(error);
    this.#waiters.clear();
  }
}
