import { ReceiveBuffer } from '../../transport/network/receive-buffer.ts';
import {
  type StreamConnection,
  type StreamHandler,
  type StreamLayer,
  writeAll,
} from '../../transport/stream/stream-layer.ts';
import { decodeGreeting, type Greetings, MAX_GREETING_BYTES } from './greetings.ts';

const LENGTH_BYTES = 2;

/**
 * The layer for Raft between replicas: who dials sends its greeting first, and who accepts closes
 * the connection if that names another cluster. An empty node knows no cluster ID, and would
 * otherwise take the term and the entries of any leader.
 */
export function greetedLayer(layer: StreamLayer, greetings: Greetings): StreamLayer {
  return {
    ...layer,
    get certificateEnd() {
      return layer.certificateEnd;
    },
    accept: async () => greetedConnection(await layer.accept(), greetings),
    async dial(address, timeout, signal) {
      const stream = await layer.dial(address, timeout, signal);
      const bytes = greetings.body();
      stream.write(Uint8Array.of(bytes.length >> 8, bytes.length & 0xff, ...bytes));
      return stream;
    },
  };
}

/** An accepted connection, whose handler gets only what follows a valid greeting. */
function greetedConnection(stream: StreamConnection, greetings: Greetings): StreamConnection {
  const { localAddress, remoteAddress, closed } = stream;
  const accepts = (bytes: Uint8Array): boolean => {
    const other = decodeGreeting(bytes);
    return other !== null && greetings.validateName(other, remoteAddress) === null;
  };
  return {
    localAddress,
    remoteAddress,
    closed,
    start: (handler) => stream.start(new GreetingReader(stream, handler, accepts)),
    write: (chunk) => stream.write(chunk),
    writeMany: (chunks) => writeAll(stream, chunks),
    pause: () => stream.pause(),
    resume: () => stream.resume(),
    end: () => stream.end(),
    destroy: () => stream.destroy(),
  };
}

/** Takes the greeting off the first bytes of a connection. */
class GreetingReader implements StreamHandler {
  readonly #stream: StreamConnection;
  readonly #handler: StreamHandler;
  readonly #accepts: (greeting: Uint8Array) => boolean;
  /** `null` after the greeting. */
  #buffer: ReceiveBuffer | null = new ReceiveBuffer();
  #sizeBytes: number | null = null;

  constructor(
    stream: StreamConnection,
    handler: StreamHandler,
    accepts: (greeting: Uint8Array) => boolean,
  ) {
    this.#stream = stream;
    this.#handler = handler;
    this.#accepts = accepts;
  }

  received(chunk: Uint8Array): void {
    const rest = this.#buffer === null ? chunk : this.#afterGreeting(this.#buffer, chunk);
    if (rest !== null) this.#handler.received(rest);
  }

  ended(): void {
    this.#handler.ended();
  }

  drained(): void {
    this.#handler.drained();
  }

  failed(error: Error): void {
    this.#handler.failed(error);
  }

  #afterGreeting(buffer: ReceiveBuffer, chunk: Uint8Array): Uint8Array | null {
    buffer.push(chunk);
    if (this.#sizeBytes === null && buffer.length >= LENGTH_BYTES) {
      const [high = 0, low = 0] = buffer.takeBytes(LENGTH_BYTES);
      this.#sizeBytes = (high << 8) | low;
    }
    if (this.#sizeBytes === null) return null;
    const isPossible = this.#sizeBytes > 0 && this.#sizeBytes <= MAX_GREETING_BYTES;
    if (isPossible && buffer.length < this.#sizeBytes) return null;
    if (!isPossible || !this.#accepts(buffer.takeBytes(this.#sizeBytes))) {
      // To the transport it is a connection that ended without a request, which it does not log.
      this.#stream.destroy();
      this.#handler.ended();
      return null;
    }
    this.#buffer = null;
    return buffer.length === 0 ? null : buffer.takeBytes(buffer.length);
  }
}
