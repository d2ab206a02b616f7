import type { MessagePort, Transferable } from 'node:worker_threads';

/** Values in transfer: while one is handled, the next ones are sent. */
const WINDOW = 4;

/** The other end of a pipe was closed too early. The task that closed it has the cause. */
export class PipeClosedError extends Error {}

interface PipeMessage<T> {
  /** Absent at the end. */
  readonly value?: T;
  /** Stands for a message that this thread could not read. */
  readonly error?: Error;
}

/** Waits for a change. */
class ChangeWaiter {
  #wake: (() => void) | null = null;

  wake(): void {
    this.#wake?.();
  }

  async changed(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    this.#wake = null;
  }
}

/** The writing end of a message port, which never sends more than the reader can take. */
export class PipeWriter<T> {
  readonly #port: MessagePort;
  readonly #waiting = new ChangeWaiter();
  #unanswered = 0;
  #closed = false;

  constructor(port: MessagePort) {
    this.#port = port;
    port.on('message', () => {
      this.#unanswered -= 1;
      this.#waiting.wake();
    });
    port.on('close', () => {
      this.#closed = true;
      this.#waiting.wake();
    });
  }

  /** Resolves when a value may be posted; rejects with a {@link PipeClosedError}. One at a time. */
  async room(): Promise<void> {
    while (this.#unanswered >= WINDOW && !this.#closed) await this.#waiting.changed();
    if (this.#closed) throw new PipeClosedError('the reader has gone');
  }

  /** Sends a value; what is in `transfer` is moved. Throws for what cannot be cloned. */
  post(value: T, transfer: readonly Transferable[] = []): void {
    this.#port.postMessage({ value } satisfies PipeMessage<T>, transfer);
    this.#unanswered += 1;
  }

  /** Marks the end. */
  end(): void {
    this.#port.postMessage({} satisfies PipeMessage<T>);
  }

  /** Closes the port. */
  close(): void {
    this.#port.close();
  }
}

/** The reading end. Iterate it once; it throws {@link PipeClosedError} if the writer disappears. */
export class PipeReader<T> implements AsyncIterable<T> {
  readonly #port: MessagePort;
  readonly #waiting = new ChangeWaiter();
  readonly #messages: PipeMessage<T>[] = [];
  #closed = false;

  constructor(port: MessagePort) {
    this.#port = port;
    const receive = (message: PipeMessage<T>): void => {
      this.#messages.push(message);
      this.#waiting.wake();
    };
    port.on('message', receive);
    // A worker has a larger stack, so it can send values that are too deep for the main thread.
    port.on('messageerror', (error) => receive({ error }));
    port.on('close', () => {
      this.#closed = true;
      this.#waiting.wake();
    });
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, undefined> {
    try {
      for (;;) {
        const message = this.#messages.shift();
        if (message === undefined) {
          if (this.#closed) throw new PipeClosedError('the writer has gone');
          await this.#waiting.changed();
          continue;
        }
        if (message.error !== undefined) throw message.error;
        if (message.value === undefined) return;
        yield message.value;
        this.#port.postMessage(null);
      }
    } finally {
      this.#port.close();
    }
  }

  /** Closes the port, even if values are unread. */
  close(): void {
    this.#port.close();
  }
}
