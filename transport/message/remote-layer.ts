import { RaftError } from '../../internal/raft-error.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import {
  type ChannelMessage,
  decodeCount,
  encodeCount,
  HEADER_BYTES,
  type Hello,
  Kind,
  malformed,
  NO_STREAM,
} from './message.ts';
import { MessageStream, WINDOW_BYTES } from './message-stream.ts';

/** Maximum concurrent streams per peer. */
export const MAX_STREAMS = 128;

/** A {@link RemoteLayer}'s view of its underlying channel. */
export interface RemoteLayerCarrier {
  readonly localAddress: ServerAddress;
  /** False once this side has stopped accepting streams. */
  isListening(): boolean;
  /** Sends a message to the peer. */
  send(
    header: Pick<ChannelMessage, 'kind' | 'sequence' | 'stream'>,
    payload: readonly Uint8Array[],
  ): void;
  /** Accepts a stream that the peer opened. */
  accept(stream: MessageStream): void;
  /** Called when the last stream has closed. */
  idle(): void;
}

/**
 * Tracks one peer on a channel and the streams shared with it. All methods are synchronous and
 * independent of the clock.
 */
export class RemoteLayer {
  /** The peer's self-reported address. */
  readonly address: ServerAddress;
  readonly #carrier: RemoteLayerCarrier;
  readonly #maxDataBytes: number;
  /** Keyed by stream ID: positive if this side opened the stream, otherwise negative. */
  readonly #streams = new Map<number, MessageStream>();
  #lastOpened = 0;
  #lastAccepted = 0;
  #lastSent = 0;
  #lastReceived = 0;
  #hasEnded = false;

  constructor({ address, maxPayloadBytes }: Hello, carrier: RemoteLayerCarrier) {
    this.address = address;
    this.#carrier = carrier;
    this.#maxDataBytes = maxPayloadBytes - HEADER_BYTES;
  }

  /** True while no stream is open. */
  get isIdle(): boolean {
    return this.#streams.size === 0;
  }

  /** Opens a stream. Wait for its `accepted` promise before using it. */
  open(): MessageStream {
    this.#lastOpened += 1;
    const stream = this.#newStream(this.#lastOpened);
    this.#send(Kind.Open, this.#lastOpened, [encodeCount(WINDOW_BYTES)]);
    return stream;
  }

  /** Sends a ping to check that the peer is alive. */
  ping(): void {
    this.#send(Kind.Ping, NO_STREAM, []);
  }

  /**
   * Handles a message from the peer. Throws a `RaftError` if the message is out of sequence
   * (`ERR_CONNECTION_LOST`) or violates the protocol (`ERR_MALFORMED_MESSAGE`).
   */
  receive({ kind, sequence, stream: remoteStreamID, payload }: ChannelMessage): void {
    const expected = nextSequence(this.#lastReceived);
    if (sequence !== expected) {
      throw new RaftError(
        'ERR_CONNECTION_LOST',
        `the channel lost, repeated or reordered messages from ${this.address}: ` +
          `expected sequence number ${expected}, got ${sequence}`,
      );
    }
    this.#lastReceived = expected;
    const streamID = -remoteStreamID;
    const stream = this.#streams.get(streamID);
    if (kind === Kind.Open) this.#accept(streamID, decodeCount(payload));
    else if (kind === Kind.Ping) this.#send(Kind.Pong, NO_STREAM, []);
    else if (kind === Kind.Pong) return;
    else if (stream !== undefined) stream.receive(kind, payload);
    else if (streamID === 0 || streamID > this.#lastOpened || -streamID > this.#lastAccepted) {
      throw malformed(`got a message for stream ${remoteStreamID}, which was never opened`);
    } else if (kind === Kind.Data) this.#send(Kind.Reset, streamID, []); // already closed locally
  }

  /** Closes all streams. `fail` discards unread data; `lose` leaves it readable. */
  end(how: 'fail' | 'lose', reason: Error): void {
    this.#hasEnded = true;
    for (const stream of [...this.#streams.values()]) stream[how](reason);
  }

  #accept(streamID: number, creditBytes: number): void {
    if (-streamID !== this.#lastAccepted + 1) {
      throw malformed(`expected stream ${this.#lastAccepted + 1} to be opened, got ${-streamID}`);
    }
    this.#lastAccepted = -streamID;
    if (!this.#carrier.isListening()) this.#send(Kind.Refuse, streamID, []);
    else if (this.#streams.size >= MAX_STREAMS) this.#send(Kind.Reset, streamID, []);
    else {
      const stream = this.#newStream(streamID);
      stream.grant(creditBytes);
      this.#send(Kind.Credit, streamID, [encodeCount(WINDOW_BYTES)]);
      this.#carrier.accept(stream);
    }
  }

  #newStream(streamID: number): MessageStream {
    const stream = new MessageStream({
      localAddress: this.#carrier.localAddress,
      remoteAddress: this.address,
      maxDataBytes: this.#maxDataBytes,
      send: (kind, payload = []) => this.#send(kind, streamID, payload),
      release: () => {
        this.#streams.delete(streamID);
        if (this.isIdle) this.#carrier.idle();
      },
    });
    this.#streams.set(streamID, stream);
    return stream;
  }

  #send(kind: number, stream: number, payload: readonly Uint8Array[]): void {
    if (this.#hasEnded) return;
    this.#lastSent = nextSequence(this.#lastSent);
    this.#carrier.send({ kind, sequence: this.#lastSent, stream }, payload);
  }
}

/** Returns the next sequence number, wrapping at 2^32. */
function nextSequence(sequence: number): number {
  return (sequence + 1) >>> 0;
}
