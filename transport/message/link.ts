import { utf8ToString } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { randomInteger, systemRandom } from '../../internal/random.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { DeadlineTimer } from '../../internal/time/deadline-timer.ts';
import { runMicrotask } from '../../internal/time/microtask.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import {
  type ChannelLike,
  closeChannel,
  isBroadcast,
  isLocal,
  openChannel,
  sendMessage,
} from './channel-like.ts';
import {
  BROADCAST,
  type ChannelMessage,
  decodeHello,
  decodeMessage,
  encodeHello,
  encodeMessage,
  encodeReason,
  type Header,
  type Hello,
  Kind,
  malformed,
  NO_STREAM,
} from './message.ts';
import { connectionRefused, type MessageStream } from './message-stream.ts';
import { RemoteLayer } from './remote-layer.ts';

/** Maximum peers tracked per `BroadcastChannel`; beyond that, the oldest is evicted. */
const MAX_PEERS = 256;

/**
 * How long a peer on a network channel has to respond to a ping. Pings are needed because a browser
 * may never report a broken connection.
 */
const PING_TIMEOUT_MS = 15_000;

/** A handle to a channel that is attached to a `MessageStreamLayer`. */
export interface MessageLink {
  /**
   * Resolves with the peer's address once each side can dial the other. On a `BroadcastChannel`,
   * this is the first peer to respond. Rejects if the channel closes first.
   */
  readonly opened: Promise<ServerAddress>;
  /** Resolves with the reason when the channel closes. Never rejects. */
  readonly closed: Promise<Error>;
  /** Closes the channel and all connections on it. */
  close(): void;
}

/** Callbacks from a {@link Link} to its layer. */
export interface LinkOwner {
  /** False once the layer has stopped accepting connections. */
  isListening(): boolean;
  /** A peer has become reachable. */
  opened(peer: RemoteLayer): void;
  /** A peer is no longer reachable on this channel. */
  ended(peer: RemoteLayer, reason: Error): void;
  /** A peer opened a stream. */
  accept(stream: MessageStream): void;
}

/** The local side's settings and the expected peer address. */
export interface LinkOptions extends Hello {
  readonly expected: ServerAddress | undefined;
  readonly clock: Clock;
}

/** Dispatches a channel's messages by sender. Only a `BroadcastChannel` has multiple peers. */
export class Link implements MessageLink {
  readonly #channel: ChannelLike;
  readonly #options: LinkOptions;
  readonly #owner: LinkOwner;
  readonly #isShared: boolean;
  readonly #id = randomInteger(systemRandom, 1, 2 ** 32 - 1);
  readonly #peers = new Map<number, RemoteLayer>();
  readonly #opened = Promise.withResolvers<ServerAddress>();
  readonly #closed = Promise.withResolvers<Error>();
  readonly opened = this.#opened.promise;
  readonly closed = this.#closed.promise;
  readonly #pingTimer: DeadlineTimer;
  /** Timeout of the current liveness check. */
  #timeoutMs = 0;
  #hasReceived = false;
  #hasEnded = false;

  constructor(channel: ChannelLike, options: LinkOptions, owner: LinkOwner) {
    this.#channel = channel;
    this.#options = options;
    this.#owner = owner;
    this.#isShared = isBroadcast(channel);
    this.#pingTimer = new DeadlineTimer(options.clock, () => this.#onPingDeadline());
    this.#opened.promise.catch(() => {}); // awaiting `opened` is optional
    openChannel(channel, {
      opened: () => {
        this.#sendHello(BROADCAST);
        if (!isLocal(channel)) this.checkLiveness(PING_TIMEOUT_MS);
      },
      received: (data) => this.#receive(data),
      closed: () => this.#end('lose', isLocal(channel) ? connectionRefused() : channelClosed()),
    });
  }

  close(): void {
    this.#sendControl(Kind.Bye, BROADCAST, []);
    this.#end('lose', channelClosed());
  }

  /** Closes the channel if the layer is closed and no streams remain open. */
  closeIfIdle(): void {
    if (this.#owner.isListening()) return;
    if ([...this.#peers.values()].every((peer) => peer.isIdle)) this.close();
  }

  /** Pings the peer, and closes the channel if nothing arrives in time. */
  checkLiveness(timeoutMs: number): void {
    if (this.#isShared) return; // traffic from other peers would count as a response
    this.#hasReceived = false;
    for (const peer of this.#peers.values()) peer.ping();
    this.#timeoutMs = timeoutMs;
    this.#pingTimer.set(timeoutMs);
  }

  #onPingDeadline(): void {
    if (this.#hasEnded) return;
    if (!this.#hasReceived) this.#end('fail', pingTimeoutError(this.#timeoutMs));
    else if (!isLocal(this.#channel)) this.checkLiveness(PING_TIMEOUT_MS);
  }

  #receive(data: unknown): void {
    if (this.#hasEnded) return;
    let from = 0;
    try {
      const message = decodeMessage(data, this.#options.maxPayloadBytes);
      // Addressed to another peer, or to a layer that previously used this channel.
      if (message.to !== BROADCAST && message.to !== this.#id) return;
      from = message.from;
      this.#hasReceived = true;
      this.#handle(message);
    } catch (thrown) {
      const error = asError(thrown);
      // On a shared channel, an undecodable message may be meant for someone else.
      if (!this.#isShared || from !== 0)
        this.#sendControl(Kind.Bye, from, encodeReason(error.message));
      this.#drop(from, 'fail', error);
    }
  }

  #handle(message: ChannelMessage): void {
    const { kind, from, payload } = message;
    const peer = this.#peers.get(from);
    if (kind === Kind.Hello) {
      const { address } = peer ?? this.#addPeer(message);
      // A hello addressed to our ID proves that the peer has received our hello.
      if (message.to !== BROADCAST) this.#opened.resolve(address);
    } else if (kind === Kind.Bye) {
      if (payload.length === 0) this.#drop(from, 'lose', connectionRefused());
      else {
        const reason = `the peer aborted the channel: ${utf8ToString(payload)}`;
        this.#drop(from, 'fail', new RaftError('ERR_CONNECTION_LOST', reason));
        if (peer !== undefined) this.#sendHello(BROADCAST);
      }
    } else if (peer === undefined) throw malformed(`expected a hello message, got kind ${kind}`);
    else peer.receive(message);
  }

  #sendHello(to: number): void {
    this.#sendControl(Kind.Hello, to, encodeHello(this.#options));
  }

  #addPeer({ from, payload }: ChannelMessage): RemoteLayer {
    const hello = decodeHello(payload);
    const { address } = hello;
    const { expected = address, maxPayloadBytes } = this.#options;
    if (address !== expected)
      throw malformed(`peer address mismatch: expected ${expected}, got ${address}`);
    if (address === this.#options.address) {
      throw malformed(`address conflict: both ends of the channel use address ${address}`);
    }
    for (const [id, old] of this.#peers) {
      const isReplaced = !this.#isShared || old.address === address;
      if (isReplaced || this.#peers.size >= MAX_PEERS)
        this.#removePeer(id, 'lose', channelClosed());
    }
    const peer = new RemoteLayer(
      { address, maxPayloadBytes: Math.min(maxPayloadBytes, hello.maxPayloadBytes) },
      {
        localAddress: this.#options.address,
        isListening: () => this.#owner.isListening(),
        send: (header, parts) => this.#send({ ...header, from: this.#id, to: from }, parts),
        accept: (stream) => this.#owner.accept(stream),
        idle: () => this.closeIfIdle(),
      },
    );
    this.#peers.set(from, peer);
    this.#sendHello(from);
    this.#owner.opened(peer);
    return peer;
  }

  /** Drops one peer. A point-to-point channel is closed with it. */
  #drop(id: number, how: 'fail' | 'lose', reason: Error): void {
    if (this.#isShared) this.#removePeer(id, how, reason);
    else this.#end(how, reason);
  }

  #removePeer(id: number, how: 'fail' | 'lose', reason: Error): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    this.#peers.delete(id);
    this.#owner.ended(peer, reason);
    peer.end(how, reason);
  }

  #end(how: 'fail' | 'lose', reason: Error): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#pingTimer.cancel();
    for (const id of this.#peers.keys()) this.#removePeer(id, how, reason);
    closeChannel(this.#channel);
    this.#opened.reject(reason);
    this.#closed.resolve(reason);
  }

  /** Sends a message that belongs to no stream. */
  #sendControl(kind: number, to: number, payload: readonly Uint8Array[]): void {
    this.#send({ kind, from: this.#id, to, sequence: 0, stream: NO_STREAM }, payload);
  }

  #send(header: Header, payload: readonly Uint8Array[]): void {
    if (this.#hasEnded) return;
    try {
      sendMessage(this.#channel, encodeMessage(header, payload));
    } catch (thrown) {
      // Deferred: the caller may be in the middle of a state change.
      runMicrotask(() => this.#end('fail', asError(thrown)));
    }
  }
}

function channelClosed(): RaftError {
  return new RaftError('ERR_CONNECTION_LOST', 'the channel was closed');
}

function pingTimeoutError(timeoutMs: number): RaftError {
  const text = `i/o timeout: no response from the peer for ${timeoutMs} ms`;
  return new RaftError('ERR_CONNECTION_LOST', text);
}
