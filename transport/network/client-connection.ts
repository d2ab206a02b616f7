import { type Deferred, newDeferred } from '../../internal/deferred.ts';
import type { Decoder } from '../../internal/msgpack/decode.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { RingBuffer } from '../../internal/ring-buffer.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { DeadlineTimer } from '../../internal/time/deadline-timer.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import { type StreamConnection, type StreamHandler, writeAll } from '../stream/stream-layer.ts';
import { ReceiveBuffer } from './receive-buffer.ts';
import { type Reader, readAnswer, VALUES_PER_REPLY, type WireReply } from './wire.ts';

interface PendingCall {
  readonly timeoutMs: number;
  /** Reads the reply and returns a function that passes it on; throws if it is malformed. */
  readonly answered: (decoder: Decoder) => () => void;
  readonly broken: (error: Error) => void;
}

/**
 * The client side of a connection. Requests are sent at once; replies arrive in the same order, so
 * each belongs to the oldest open request. The first error (a late, malformed or unexpected reply,
 * or a lost connection) ends the connection and all its calls.
 */
export class ClientConnection implements StreamHandler {
  readonly target: ServerAddress;
  readonly #stream: StreamConnection;
  readonly #buffer = new ReceiveBuffer();
  readonly #pending = new RingBuffer<PendingCall>();
  /** The deadline of the oldest request. */
  readonly #deadline: DeadlineTimer;
  #failure: Error | null = null;
  #drained: Deferred<void> | null = null;
  #whenBroken: (error: Error) => void = () => {};

  constructor(target: ServerAddress, stream: StreamConnection, clock: Clock) {
    this.target = target;
    this.#stream = stream;
    this.#deadline = new DeadlineTimer(clock, () => this.#expire());
    stream.start(this);
  }

  /** Why the connection ended, `null` while it has not. */
  get failure(): Error | null {
    return this.#failure;
  }

  get closed(): Promise<void> {
    return this.#stream.closed;
  }

  /** Sets the listener for the end of the connection, and replaces the previous one. */
  onBroken(listener: (error: Error) => void): void {
    this.#whenBroken = listener;
  }

  /**
   * Sends a request in parts, which must not change afterwards. Calls `done` once: with the peer's
   * reply, or with the error that ended the connection. The time limit starts when the request is
   * the oldest one.
   */
  send<T>(
    parts: readonly Uint8Array[],
    timeoutMs: number,
    read: Reader<T>,
    done: (answer: WireReply<T>) => void,
  ): void {
    if (this.#failure !== null) {
      done({ error: this.#failure });
      return;
    }
    this.#pending.push({
      timeoutMs,
      answered: (decoder) => {
        const answer = readAnswer(decoder, read);
        return () => done(answer);
      },
      broken: (error) => done({ error }),
    });
    if (this.#pending.length === 1) this.#startDeadline(timeoutMs);
    if (!writeAll(this.#stream, parts)) this.#drained ??= newDeferred();
  }

  /** Sends more bytes of the last request. */
  write(bytes: Uint8Array): void {
    if (this.#failure !== null) return;
    if (!this.#stream.write(bytes)) this.#drained ??= newDeferred();
  }

  /**
   * Tells the peer that no more bytes follow, or closes the connection if the stream cannot do
   * that.
   */
  endWriting(reason: () => Error): void {
    if (this.#failure !== null) return;
    if (this.#stream.endWriting === undefined) this.destroy(reason());
    else this.#stream.endWriting();
  }

  /**
   * Resolves when more may be written, undefined if that is now; rejects when the connection is
   * closed.
   */
  writable(): Promise<void> | undefined {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    return this.#drained?.promise;
  }

  /** Closes the connection at once; its calls end with `error`. */
  destroy(error: Error): void {
    if (this.#failure !== null) return;
    this.#failure = error;
    this.#deadline.cancel();
    this.#stream.destroy();
    // Avoids an unhandled rejection if no caller waits.
    this.#drained?.promise.catch(() => {});
    this.#drained?.reject(error);
    for (const { broken } of this.#pending.drain()) broken(error);
    this.#whenBroken(error);
  }

  received(chunk: Uint8Array): void {
    this.#buffer.push(chunk);
    try {
      this.#readReplies();
    } catch (error) {
      this.destroy(asError(error));
    }
  }

  ended(): void {
    this.destroy(new RaftError('ERR_CONNECTION_LOST', `EOF: ${this.target} closed the connection`));
  }

  drained(): void {
    this.#drained?.resolve();
    this.#drained = null;
  }

  failed(error: Error): void {
    this.destroy(error);
  }

  #readReplies(): void {
    while (this.#buffer.length > 0 && this.#failure === null) {
      const oldest = this.#pending.at(0);
      if (oldest === undefined) {
        throw new RaftError('ERR_MALFORMED_MESSAGE', 'expected no reply, got one nobody asked for');
      }
      const decoder = this.#buffer.takeValues(VALUES_PER_REPLY);
      if (decoder === null) return;
      const pass = oldest.answered(decoder);
      this.#pending.shift();
      const next = this.#pending.at(0);
      if (next !== undefined) this.#startDeadline(next.timeoutMs);
      pass();
    }
  }

  #startDeadline(timeoutMs: number): void {
    if (timeoutMs === 0) this.#deadline.cancel();
    else this.#deadline.set(timeoutMs);
  }

  #expire(): void {
    const oldest = this.#pending.at(0);
    if (oldest === undefined) return;
    this.destroy(
      new RaftError(
        'ERR_TRANSPORT_TIMEOUT',
        `i/o timeout: expected a reply of ${this.target} within ${oldest.timeoutMs} ms`,
      ),
    );
  }
}
