import net from 'node:net';
import type { HostPort } from '../transport/stream/socket-address.ts';
import type { WireOptions } from './messages.ts';
import { encodeStream, StreamReader } from './wire/stream.ts';
import type { StreamMessage } from './wire/stream-body.ts';

/** Most streams at once; memberlist's number of push/pulls. */
const MAX_STREAMS = 128;
/** Most bytes of requests that are not complete yet, of all streams together. */
const MAX_UNREAD_BYTES = 64 * 1024 * 1024;

/** What a {@link StreamServer} needs of its node. */
export interface StreamServerOptions {
  readonly wire: WireOptions;
  /** Milliseconds until a stream without a request is closed. */
  readonly timeoutMs: number;
  /** Gets a request, which {@link StreamServer.respond} ends. */
  onRequest(requestID: number, message: StreamMessage): void;
  onError(error: Error): void;
}

/** Accepts TCP streams: push/pulls, and pings where UDP is blocked. */
export class StreamServer {
  readonly #server: net.Server;
  readonly #options: StreamServerOptions;
  /** Open streams, by the number of their request. */
  readonly #sockets = new Map<number, net.Socket>();
  #lastRequestID = 0;
  #unreadBytes = 0;

  private constructor(options: StreamServerOptions) {
    this.#options = options;
    this.#server = net.createServer({ allowHalfOpen: true }, (socket) => this.#accept(socket));
    this.#server.maxConnections = MAX_STREAMS;
  }

  /** Resolves when it listens; rejects with the system's error. */
  static async listen(at: HostPort, options: StreamServerOptions): Promise<StreamServer> {
    const streams = new StreamServer(options);
    const server = streams.#server;
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen({ host: at.host, port: at.port, exclusive: true }, () => {
        server.off('error', reject);
        resolve();
      });
    });
    server.on('error', (error) => options.onError(error));
    return streams;
  }

  get port(): number {
    const address = this.#server.address();
    return typeof address === 'object' && address !== null ? address.port : 0;
  }

  /** Answers a request, if there is an answer, and closes its stream. */
  respond(requestID: number, message: StreamMessage | null): void {
    const socket = this.#sockets.get(requestID);
    if (socket === undefined) return;
    if (message === null) socket.destroy();
    else socket.end(encodeStream(message, this.#options.wire, 'answer'));
  }

  close(): Promise<void> {
    for (const socket of this.#sockets.values()) socket.destroy();
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }

  #accept(socket: net.Socket): void {
    const { wire, timeoutMs, onRequest, onError } = this.#options;
    this.#lastRequestID += 1;
    const requestID = this.#lastRequestID;
    this.#sockets.set(requestID, socket);
    const reader = new StreamReader(wire, 'request');
    let unreadBytes = 0;
    const release = (): void => {
      this.#unreadBytes -= unreadBytes;
      unreadBytes = 0;
    };
    // Not reset by data: a stream that brings a byte now and then must not stay open.
    const timer = setTimeout(() => socket.destroy(), timeoutMs);
    socket.on('close', () => {
      clearTimeout(timer);
      release();
      this.#sockets.delete(requestID);
    });
    socket.on('error', onError);
    socket.on('end', () => {
      // The rest of the request will never arrive.
      if (unreadBytes > 0 || socket.bytesRead === 0) socket.destroy();
    });
    socket.on('data', (chunk) => {
      unreadBytes += chunk.length;
      this.#unreadBytes += chunk.length;
      if (this.#unreadBytes > MAX_UNREAD_BYTES) {
        socket.destroy();
        return;
      }
      try {
        const message = reader.push(chunk);
        if (message === null) return;
        release();
        onRequest(requestID, message);
      } catch (error) {
        onError(error instanceof Error ? error : new Error(String(error)));
        socket.destroy();
      }
    });
  }
}
