import type { MessagePort, Transferable } from 'node:worker_threads';
import { Channel } from '../../internal/channel.ts';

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

/** The writing end of a message port, which never sends more than the reader can take. */
export class PipeWriter<T> {
  readonly #port: MessagePort;
  /** Wakes `room()`; closed with the port. */
  readonly #answers = new Channel<null>();
  #unanswered = 0;

  constructor(port: MessagePort) {
    this.#port = port;
    port.on('message', () => {
      this.#unanswered -= 1;
      this.#answers.trySend(null);
    });
    port.on('close', () => this.#answers.close());
  }

  /** Resolves when a value may be posted; rejects with a {@link PipeClosedError}. One at a time. */
  async room(): Promise<void> {
    while (this.#unanswered >= WINDOW && !this.#answers.closed) await this.#answers.receive();
    if (this.#answers.closed) throw new PipeClosedError('the reader has gone');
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
  /** The writer's window bounds them. */
  readonly #messages = new Channel<PipeMessage<T>>(Number.MAX_SAFE_INTEGER);

  constructor(port: MessagePort) {
    this.#port = port;
    port.on('message', (message) => this.#messages.trySend(message));
    // A worker has a larger stack, so it can send values that are too deep for the main thread.
    port.on('messageerror', (error) => this.#messages.trySend({ error }));
    port.on('close', () => this.#messages.close());
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, undefined> {
    try {
      for await (const message of this.#messages) {
        if (message.error !== undefined) throw message.error;
        if (message.value === undefined) return;
        yield message.value;
        this.#port.postMessage(null);
      }
      throw new PipeClosedError('the writer has gone');
    } finally {
      this.#port.close();
    }
  }

  /** Closes the port, even if values are unread. */
  close(): void {
    this.#port.close();
  }
}
