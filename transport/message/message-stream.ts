import { RaftError } from '../../internal/raft-error.ts';
import { RingBuffer } from '../../internal/ring-buffer.ts';
import { runMicrotask } from '../../internal/time/microtask.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import {
  guardedHandler,
  type StreamConnection,
  type StreamHandler,
} from '../stream/stream-layer.ts';
import { decodeCount, encodeCount, Kind, malformed } from './message.ts';

/**
 * Per-stream flow control window, covering in-flight and unread bytes. A larger window would be
 * faster on high-latency links, but heartbeats queue behind snapshot data on the same channel.
 */
export const WINDOW_BYTES = 256 * 1024;
/** Per-message overhead charged to the window, to bound the memory used by small messages. */
export const MESSAGE_COST_BYTES = 128;

/** A stream's view of its underlying channel. */
export interface StreamCarrier {
  readonly localAddress: ServerAddress;
  readonly remoteAddress: ServerAddress;
  /** Bytes that fit into one message. */
  readonly maxDataBytes: number;
  /** Sends a message on this stream. */
  send(kind: number, payload?: readonly Uint8Array[]): void;
  /** Called when the stream has closed. */
  release(): void;
}

/**
 * A stream multiplexed over a channel. As in TCP, either side can half-close it, and closing it
 * with unsent or unread bytes resets it.
 */
export class MessageStream implements StreamConnection {
  readonly #carrier: StreamCarrier;
  readonly #accepted = Promise.withResolvers<void>();
  readonly #closed = Promise.withResolvers<void>();
  /** Resolves when the peer accepts the stream; rejects if the stream fails first. */
  readonly accepted = this.#accepted.promise;
  readonly closed = this.#closed.promise;
  #handler: StreamHandler | null = null;
  #failure: Error | null = null;
  /** Why the channel closed, or `null` while it is open. Received bytes can still be read. */
  #channelError: Error | null = null;
  #isClosed = false;

  readonly #unsent = new RingBuffer<Uint8Array>(4);
  /** Offset of the next byte to send in the first queued chunk. */
  #sendOffset = 0;
  /** Remaining send credit granted by the peer. */
  #creditBytes = 0;
  #isAccepted = false;
  #isCongested = false;
  /** What this side does once everything is sent. */
  #afterSending: 'nothing' | 'end' | 'close' = 'nothing';
  #hasSentEnd = false;

  readonly #unread = new RingBuffer<Uint8Array>(4);
  /** Remaining credit granted to the peer. */
  #grantedBytes = WINDOW_BYTES;
  /** Bytes consumed since credit was last granted. */
  #readBytes = 0;
  #isPaused = true;
  #hasReceivedEnd = false;
  #hasEmittedEnd = false;

  constructor(carrier: StreamCarrier) {
    this.#carrier = carrier;
    this.#accepted.promise.catch(() => {}); // only `dial` waits for it
  }

  get localAddress(): ServerAddress {
    return this.#carrier.localAddress;
  }

  get remoteAddress(): ServerAddress {
    return this.#carrier.remoteAddress;
  }

  start(handler: StreamHandler): void {
    this.#handler = guardedHandler(handler, this);
    this.resume();
  }

  write(chunk: Uint8Array): boolean {
    return this.writeMany([chunk]);
  }

  writeMany(chunks: readonly Uint8Array[]): boolean {
    const error = this.#channelError;
    if (error !== null) runMicrotask(() => this.fail(error));
    if (this.#isClosed || error !== null || this.#afterSending !== 'nothing') return true;
    for (const chunk of chunks) if (chunk.length > 0) this.#unsent.push(chunk);
    this.#flush();
    this.#isCongested = this.#unsent.length > 0;
    return !this.#isCongested;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    runMicrotask(this.#deliver);
  }

  endWriting(): void {
    if (this.#afterSending === 'nothing') this.#afterSending = 'end';
    this.#flush();
  }

  end(): void {
    this.#handler = null;
    this.#afterSending = 'close';
    // Discard remaining input but keep granting credit, or a blocked sender would never see EOF.
    this.#isPaused = false;
    this.#deliver();
    this.#flush();
  }

  destroy(): void {
    this.#handler = null;
    if (this.#isClosed) return;
    const isCleanClose = this.#isAccepted && this.#unsent.length + this.#unread.length === 0;
    if (!isCleanClose) this.#carrier.send(Kind.Reset);
    else if (!this.#hasSentEnd) this.#carrier.send(Kind.End);
    this.#release();
  }

  /** Handles a message from the peer. Throws `ERR_MALFORMED_MESSAGE` on a protocol violation. */
  receive(kind: number, payload: Uint8Array): void {
    if (kind === Kind.Data) this.#receiveData(payload);
    else if (kind === Kind.Credit) this.grant(decodeCount(payload));
    else if (kind === Kind.End) this.#receiveEnd();
    else if (kind === Kind.Reset) this.fail(connectionReset(this.remoteAddress));
    else if (kind === Kind.Refuse) this.fail(connectionRefused());
    else throw malformed(`expected a stream message, got kind ${kind}`);
  }

  /** Adds `bytes` of send credit granted by the peer. */
  grant(bytes: number): void {
    this.#creditBytes += bytes;
    if (this.#creditBytes > WINDOW_BYTES) {
      throw malformed(`expected credit for at most ${WINDOW_BYTES} bytes, got more`);
    }
    this.#isAccepted = true;
    this.#accepted.resolve();
    this.#flush();
  }

  /** Fails the stream and discards unread bytes. */
  fail(error: Error): void {
    if (this.#isClosed) return;
    this.#failure = error;
    this.#accepted.reject(error);
    this.#release();
    this.#deliver();
  }

  /**
   * Handles the channel closing. As when a TCP peer exits, data already received remains readable
   * and only writes fail.
   */
  lose(error: Error): void {
    if (this.#unsent.length > 0 || !this.#isAccepted) {
      this.fail(error);
      return;
    }
    this.#channelError = error;
    if (!this.#hasReceivedEnd) this.#receiveEnd();
  }

  #receiveData(bytes: Uint8Array): void {
    this.#grantedBytes -= bytes.length + MESSAGE_COST_BYTES;
    if (this.#grantedBytes < 0) throw malformed('stream data exceeds the flow control window');
    if (this.#hasReceivedEnd) throw malformed('received data after end of stream');
    this.#unread.push(bytes);
    this.#deliver();
  }

  #receiveEnd(): void {
    if (this.#hasReceivedEnd) throw malformed('received a duplicate end-of-stream message');
    this.#hasReceivedEnd = true;
    this.#deliver();
  }

  /** Delivers pending events to the handler, unless it has paused. */
  readonly #deliver = (): void => {
    if (this.#failure !== null) {
      const handler = this.#handler;
      this.#handler = null;
      handler?.failed(this.#failure);
      return;
    }
    while (!this.#isPaused) {
      const bytes = this.#unread.shift();
      if (bytes === undefined) break;
      this.#countRead(bytes.length + MESSAGE_COST_BYTES);
      this.#handler?.received(bytes);
    }
    if (this.#isPaused || !this.#hasReceivedEnd || this.#hasEmittedEnd) return;
    this.#hasEmittedEnd = true;
    this.#handler?.ended();
    this.#releaseIfEnded();
  };

  /** Grants the peer more credit once half the window has been consumed. */
  #countRead(bytes: number): void {
    this.#readBytes += bytes;
    if (this.#readBytes < WINDOW_BYTES / 2 || this.#isClosed) return;
    this.#carrier.send(Kind.Credit, [encodeCount(this.#readBytes)]);
    this.#grantedBytes += this.#readBytes;
    this.#readBytes = 0;
  }

  /** Sends as much queued data as the credit allows. */
  #flush(): void {
    if (this.#isClosed) return;
    while (this.#unsent.length > 0) {
      const availableBytes = this.#creditBytes - MESSAGE_COST_BYTES;
      if (availableBytes <= 0) return;
      const parts = this.#takeUnsent(Math.min(availableBytes, this.#carrier.maxDataBytes));
      this.#creditBytes -= MESSAGE_COST_BYTES;
      for (const part of parts) this.#creditBytes -= part.length;
      this.#carrier.send(Kind.Data, parts);
    }
    if (this.#afterSending !== 'nothing') {
      if (!this.#hasSentEnd) this.#carrier.send(Kind.End);
      this.#hasSentEnd = true;
      this.#releaseIfEnded();
    } else if (this.#isCongested) {
      this.#isCongested = false;
      this.#handler?.drained();
    }
  }

  /** Dequeues up to `limitBytes` of unsent data. */
  #takeUnsent(limitBytes: number): Uint8Array[] {
    const parts: Uint8Array[] = [];
    let remainingBytes = limitBytes;
    for (let first = this.#unsent.at(0); first && remainingBytes > 0; first = this.#unsent.at(0)) {
      const part = first.subarray(this.#sendOffset, this.#sendOffset + remainingBytes);
      parts.push(part);
      remainingBytes -= part.length;
      this.#sendOffset += part.length;
      if (this.#sendOffset < first.length) break;
      this.#unsent.shift();
      this.#sendOffset = 0;
    }
    return parts;
  }

  #releaseIfEnded(): void {
    if (this.#hasSentEnd && (this.#hasEmittedEnd || this.#afterSending === 'close'))
      this.#release();
  }

  #release(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#unsent.clear();
    this.#unread.clear();
    this.#carrier.release();
    this.#closed.resolve();
  }
}

function connectionReset(address: ServerAddress): RaftError {
  return new RaftError('ERR_CONNECTION_LOST', `connection reset by ${address}`);
}

/**
 * Returns the error for a peer that exited or closed the channel. It uses the system error code
 * `ECONNREFUSED`, which triggers immediate failover if the peer was the leader.
 */
export function connectionRefused(): RaftError {
  return new RaftError('ECONNREFUSED', 'connection refused: the peer is no longer listening');
}
