import { once } from 'node:events';
import net from 'node:net';
import { clampDelayMs } from '../../internal/time/clock.ts';
import { catchListenerErrors, type HostPort } from '../../transport/internal.ts';
import type { WireOptions } from './messages.ts';
import { GossipError } from './wire/errors.ts';
import { StreamReader, wrapBody } from './wire/stream.ts';
import { encodeBody, type StreamMessage } from './wire/stream-body.ts';
import type { TokenBucket } from './wire/token-bucket.ts';
import { proportionalBytes } from './wire/wire-limits.ts';

/** Maximum concurrent streams, matching memberlist's push/pull limit. */
const MAX_STREAMS = 128;
/** Maximum bytes buffered for partial requests, across all streams. */
const MAX_UNREAD_BYTES = 64 * 1024 * 1024;

/** Options for {@link StreamServer}. */
export interface StreamServerOptions {
  readonly wire: WireOptions;
  /** Milliseconds until a stream without a request is closed. */
  readonly timeoutMs: number;
  /** The budget for requests with an unusually high compression ratio. */
  readonly decompressionBudget: TokenBucket;
  /** The budget for responses that are much larger than their requests. */
  readonly responseBudget: TokenBucket;
  /** Handles a request. Call {@link StreamServer.respond} to complete it. */
  onRequest(requestID: number, message: StreamMessage): void;
  onError(error: Error): void;
}

interface OpenStream {
  readonly requestID: number;
  readonly socket: net.Socket;
  /** Bytes buffered for the partial request; 0 once the request is complete. */
  unreadBytes: number;
}

/**
 * Accepts TCP streams for push/pulls and fallback pings. At a limit it evicts an old stream rather
 * than rejecting the new one, so idle connections cannot lock members out.
 */
export class StreamServer {
  readonly #server: net.Server;
  readonly #options: StreamServerOptions;
  /** Open streams by request ID, oldest first. */
  readonly #streams = new Map<number, OpenStream>();
  #lastRequestID = 0;
  #unreadBytes = 0;

  private constructor(options: StreamServerOptions) {
    this.#options = options;
    this.#server = net.createServer({ allowHalfOpen: true }, (socket) => this.#accept(socket));
  }

  /** Resolves once the server is listening, or rejects with the system error. */
  static async listen(at: HostPort, options: StreamServerOptions): Promise<StreamServer> {
    const streams = new StreamServer(options);
    const server = streams.#server;
    await once(server.listen({ host: at.host, port: at.port, exclusive: true }), 'listening');
    server.on('error', (error) => options.onError(error));
    return streams;
  }

  get port(): number {
    const address = this.#server.address();
    return typeof address === 'object' && address !== null ? address.port : 0;
  }

  /** Sends the response, if any, and closes the request's stream. */
  respond(requestID: number, message: StreamMessage | null): void {
    const stream = this.#streams.get(requestID);
    if (stream === undefined) return;
    if (message === null) return this.#drop(stream);
    const { socket } = stream;
    const body = encodeBody(message);
    this.#options.responseBudget.spend(body.length, proportionalBytes(socket.bytesRead));
    socket.end(wrapBody(body, this.#options.wire, 'response'));
  }

  close(): Promise<void> {
    for (const stream of this.#streams.values()) this.#drop(stream);
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }

  #accept(socket: net.Socket): void {
    const { wire, timeoutMs, decompressionBudget, onError } = this.#options;
    if (this.#streams.size >= MAX_STREAMS) this.#evictLeastActive();
    this.#lastRequestID += 1;
    const stream = { requestID: this.#lastRequestID, socket, unreadBytes: 0 };
    this.#streams.set(stream.requestID, stream);
    const reader = new StreamReader(wire, 'request', decompressionBudget);
    // Incoming data does not reset the timer, so a client cannot hold a stream open by trickling
    // bytes.
    const timer = setTimeout(() => this.#drop(stream), clampDelayMs(timeoutMs));
    catchListenerErrors(socket, (error) => {
      onError(error);
      this.#drop(stream);
    });
    socket.on('close', () => {
      clearTimeout(timer);
      this.#drop(stream);
    });
    socket.on('error', onError);
    socket.on('end', () => {
      // The rest of the request will never arrive.
      if (stream.unreadBytes > 0 || socket.bytesRead === 0) this.#drop(stream);
    });
    socket.on('data', (chunk: Buffer) => {
      this.#trackBuffered(stream, chunk.length);
      if (socket.destroyed) return;
      const message = reader.push(chunk);
      if (message !== null) this.#onRequest(stream, message);
    });
  }

  #onRequest(stream: OpenStream, message: StreamMessage): void {
    const { responseBudget, onRequest, onError } = this.#options;
    this.#release(stream);
    if (message.kind !== 'pushPull' || responseBudget.availableBytes() > 0) {
      return onRequest(stream.requestID, message);
    }
    const error = 'too many push/pulls with large responses: try again later';
    onError(new GossipError('ERR_GOSSIP_TOO_LARGE', error));
    this.respond(stream.requestID, { kind: 'error', error });
  }

  /**
   * Evicts the stream that has sent the fewest bytes. The newer half is exempt, because a member
   * that has just connected may not have sent its request yet.
   */
  #evictLeastActive(): void {
    const older = [...this.#streams.values()].slice(0, MAX_STREAMS / 2);
    this.#evict(older.reduce((a, b) => (b.socket.bytesRead < a.socket.bytesRead ? b : a)));
  }

  /** Accounts for buffered bytes, evicting the oldest partial requests if over the limit. */
  #trackBuffered(stream: OpenStream, bytes: number): void {
    stream.unreadBytes += bytes;
    this.#unreadBytes += bytes;
    for (const other of this.#streams.values()) {
      if (this.#unreadBytes <= MAX_UNREAD_BYTES) return;
      if (other.unreadBytes > 0) this.#evict(other);
    }
  }

  #release(stream: OpenStream): void {
    this.#unreadBytes -= stream.unreadBytes;
    stream.unreadBytes = 0;
  }

  #evict(stream: OpenStream): void {
    this.#drop(stream);
    const text =
      'evicted a stream at the connection or memory limit; check whether the port is exposed to untrusted clients';
    this.#options.onError(new GossipError('ERR_GOSSIP_TOO_LARGE', text));
  }

  #drop(stream: OpenStream): void {
    this.#release(stream);
    this.#streams.delete(stream.requestID);
    stream.socket.destroy();
  }
}
