import net from 'node:net';
import { clampDelayMs } from '../../internal/time/clock.ts';
import { catchListenerErrors } from '../../transport/internal.ts';
import type { Endpoint } from './core/address.ts';
import type { WireOptions } from './messages.ts';
import { splitEndpoint } from './packet-socket.ts';
import { encodeStream, StreamReader } from './wire/stream.ts';
import type { StreamMessage } from './wire/stream-body.ts';
import type { TokenBucket } from './wire/token-bucket.ts';

/** Sends requests over TCP, using one connection per request. */
export class StreamClient {
  readonly #wire: WireOptions;
  readonly #decompressionBudget: TokenBucket | undefined;
  readonly #sockets = new Set<net.Socket>();

  constructor(wire: WireOptions, decompressionBudget?: TokenBucket) {
    this.#decompressionBudget = decompressionBudget;
    this.#wire = wire;
  }

  /** Resolves with the response. Rejects if the connection fails or `timeoutMs` elapses. */
  request(to: Endpoint, message: StreamMessage, timeoutMs: number): Promise<StreamMessage> {
    return new Promise((resolve, reject) => {
      const bytes = encodeStream(message, this.#wire, 'request');
      const reader = new StreamReader(this.#wire, 'response', this.#decompressionBudget);
      const socket = net.connect(splitEndpoint(to));
      this.#sockets.add(socket);
      const timer = setTimeout(() => {
        socket.destroy(new Error(`no response within ${timeoutMs} ms`));
      }, clampDelayMs(timeoutMs));
      catchListenerErrors(socket, (error) => socket.destroy(error));
      socket.on('error', reject);
      socket.on('close', () => {
        clearTimeout(timer);
        this.#sockets.delete(socket);
        reject(new Error('connection closed without a response'));
      });
      socket.on('data', (chunk: Buffer) => {
        const response = reader.push(chunk);
        if (response === null) return;
        resolve(response);
        socket.destroy();
      });
      socket.write(bytes);
    });
  }

  /** Aborts all pending requests. */
  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
