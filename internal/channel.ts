import { abortedBy, isAbortSignal, onAbort } from './abort.ts';
import { describe, invalidArgument } from './checks.ts';
import { RingBuffer } from './ring-buffer.ts';
import { nextTurn } from './time/next-turn.ts';
import { CALLS_PER_TURN } from './time/turn-budget.ts';

/** Reports a send on a closed channel, where Go would panic. */
export class ChannelClosedError extends Error {
  /** Always "ChannelClosedError". */
  override readonly name = 'ChannelClosedError';
  /** The stable error code, as on `RaftError`. */
  readonly code = 'ERR_CHANNEL_CLOSED';
  constructor() {
    super('send on closed channel');
  }
}

interface BlockedSender<T> {
  readonly value: T;
  readonly accepted: () => void;
  readonly rejected: (error: Error) => void;
}

interface BlockedReceiver<T> {
  readonly resolve: (result: IteratorResult<T, undefined>) => void;
  readonly signal: AbortSignal | undefined;
}

/**
 * A Go-style channel: a bounded queue whose senders wait while it is full and whose receivers wait
 * while it is empty.
 *
 * With `capacity` 0 the channel is unbuffered: a send completes only when a receiver takes the
 * value. Channels are async iterable; iteration finishes once the channel is closed and drained.
 */
export class Channel<T> implements AsyncIterable<T> {
  /** The maximum number of buffered values. Go: `cap`. */
  readonly capacity: number;
  readonly #items = new RingBuffer<T>();
  readonly #senders = new RingBuffer<BlockedSender<T>>();
  readonly #receivers: BlockedReceiver<T>[] = [];
  #closed = false;
  #failedCalls = 0;

  /**
   * @param capacity the buffer size. Throws a `RangeError` unless it is a non-negative integer.
   *   Default: 0.
   */
  constructor(capacity = 0) {
    if (!Number.isSafeInteger(capacity) || capacity < 0) {
      throw new RangeError(`channel capacity must be an integer of 0 or more, got ${capacity}`);
    }
    this.capacity = capacity;
  }

  /** The number of buffered values. Go: `len`. */
  get length(): number {
    return this.#items.length;
  }

  /** Whether the channel is closed. It may still hold buffered values. */
  get closed(): boolean {
    return this.#closed;
  }

  /**
   * Sends a value, resolving once it has been buffered or received. Rejects with
   * `ERR_CHANNEL_CLOSED` if the channel is closed before then.
   */
  send(value: T): Promise<void> {
    if (this.#closed) return this.#paceFailure(Promise.reject(new ChannelClosedError()));
    if (this.trySend(value)) return Promise.resolve();
    return new Promise((accepted, rejected) => {
      this.#senders.push({ value, accepted, rejected });
    });
  }

  /**
   * Sends a value without waiting. Returns false if the send would block or the channel is closed.
   * Go: `select` with `default`.
   */
  trySend(value: T): boolean {
    if (this.#closed) return false;
    let receiver = this.#receivers.shift();
    // The sender may be an abort listener that runs before the receiver's own.
    while (receiver?.signal?.aborted) receiver = this.#receivers.shift();
    if (receiver !== undefined) {
      receiver.resolve({ done: false, value });
      return true;
    }
    if (this.#items.length >= this.capacity) return false;
    this.#items.push(value);
    return true;
  }

  // Unlike the cases of a `select`, receives that share a signal are not mutually exclusive,
  // because unrelated loops often share a shutdown signal.
  /**
   * Resolves with the next value, or `{ done: true }` once the channel is closed and empty. Go:
   * `<-ch`, or with a signal, a `select` on `<-ch` and `<-ctx.Done()`.
   *
   * A receive that rejects has taken no value. Aborting does not undo a receive that has already
   * resolved, and several can resolve in the same tick. After `Promise.race()`, abort the signal
   * and handle **every** receive that resolved, as "Porting from Go" shows.
   *
   * @param signal cancels the receive, which rejects with `ERR_ABORTED`. If the signal is already
   *   aborted, the receive rejects even if a value is ready. Rejects with `ERR_INVALID_ARGUMENT`
   *   if it is not an `AbortSignal`
   *
   * @example
   * ```ts
   * import { Channel } from 'quorate';
   *
   * const channel = new Channel<string>(1);
   * const controller = new AbortController();
   * channel.receive(controller.signal).catch((error) => console.log(error.code));
   * controller.abort();
   * await channel.send('kept');
   * console.log((await channel.receive()).value);
   * ```
   * ```text
   * ERR_ABORTED
   * kept
   * ```
   */
  receive(signal?: AbortSignal): Promise<IteratorResult<T, undefined>> {
    if (signal !== undefined && !isAbortSignal(signal)) {
      const text = `signal must be an AbortSignal, got ${describe(signal)}`;
      return this.#paceFailure(Promise.reject(invalidArgument(text)));
    }
    if (signal?.aborted) return this.#paceFailure(Promise.reject(abortedBy(signal)));
    const ready = this.tryReceive();
    if (ready !== undefined) return Promise.resolve({ done: false, value: ready.value });
    if (this.#closed) return this.#paceFailure(Promise.resolve({ done: true, value: undefined }));
    if (signal !== undefined) return this.#waitUnlessAborted(signal);
    return new Promise((resolve) => this.#receivers.push({ resolve, signal }));
  }

  /**
   * Receives without waiting. Returns `{ value }`, or `undefined` if no value is ready.
   */
  tryReceive(): IteratorYieldResult<T> | undefined {
    if (this.#items.length > 0) {
      const value = this.#items.shift() as T;
      this.#dequeueSender();
      return { value };
    }
    const sender = this.#senders.shift();
    if (sender === undefined) return undefined;
    sender.accepted();
    return { value: sender.value };
  }

  /** Closes the channel. Buffered values can still be received; blocked senders are rejected. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const { resolve } of this.#receivers.splice(0)) resolve({ done: true, value: undefined });
    for (const { rejected } of this.#senders.drain()) rejected(new ChannelClosedError());
  }

  /** Iterates until the channel is closed and drained. Breaking out does not close the channel. */
  [Symbol.asyncIterator](): AsyncIterator<T, undefined> {
    return { next: () => this.receive() };
  }

  /**
   * Delays a call that has transferred no value, if many came before it. A loop that ignores the
   * closing of the channel would otherwise starve the event loop. The first calls are not delayed,
   * because a channel has no clock, and a simulation must not wait for the real event loop.
   */
  #paceFailure<Result>(result: Promise<Result>): Promise<Result> {
    this.#failedCalls += 1;
    return this.#failedCalls <= CALLS_PER_TURN ? result : result.finally(() => nextTurn(undefined));
  }

  #waitUnlessAborted(signal: AbortSignal): Promise<IteratorResult<T, undefined>> {
    return new Promise((resolve, reject) => {
      const stopListening = onAbort(signal, () => {
        const position = this.#receivers.indexOf(receiver);
        if (position >= 0) this.#receivers.splice(position, 1);
        reject(abortedBy(signal));
      });
      const receiver: BlockedReceiver<T> = {
        signal,
        resolve: (result) => {
          stopListening();
          resolve(result);
        },
      };
      this.#receivers.push(receiver);
    });
  }

  #dequeueSender(): void {
    const sender = this.#senders.shift();
    if (sender === undefined) return;
    this.#items.push(sender.value);
    sender.accepted();
  }
}

/**
 * Sends without blocking, dropping the oldest unread value if the channel is full (as Go's
 * `LeaderCh` does).
 */
export function overrideNotify<T>(channel: Channel<T>, value: T): void {
  if (channel.trySend(value)) return;
  channel.tryReceive();
  channel.trySend(value);
}
