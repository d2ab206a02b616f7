import { invalidConfig } from '../../internal/checks.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { supportsLogger } from '../../internal/log/part-logger.ts';
import { checkParts } from '../../raft/arguments.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import { AcceptQueue } from './accept-queue.ts';
import { PeekedConnection } from './peeked-connection.ts';
import { checkConnection, type StreamConnection, type StreamLayer } from './stream-layer.ts';

/** Maximum number of connections without a first byte; a new one closes the oldest. */
export const MAX_SILENT_CONNECTIONS = 256;
/** The highest type of a Raft message, which is the first byte of a connection without a header. */
const MAX_MESSAGE_TYPE = 4;

/**
 * Several protocols on one port: the first byte of a connection, its header, says for which of them
 * it is. Made by {@link newMux}. Beyond Go, where each program writes its own.
 */
export class Mux {
  readonly #port: StreamLayer;
  /** By header; `null` for connections without one. */
  readonly #layers = new Map<number | null, AcceptQueue>();
  readonly #silent = new Set<PeekedConnection>();
  /** The limit for each protocol, and for connections without a first byte; sized for two. */
  readonly #maxConnections: number;
  readonly #main: { readonly header: number | null; readonly maxConnections: number } | null;
  #isAccepting = false;

  /** @internal Use {@link newMux}. */
  constructor(port: StreamLayer);
  /** @internal The protocol of `mainHeader` gets two thirds of the connections, and not one. */
  constructor(port: StreamLayer, mainHeader: number | null);
  constructor(port: StreamLayer, header?: number | null) {
    checkParts({ port });
    this.#port = port;
    const part = (parts: number) => (port.maxConnections ?? Number.POSITIVE_INFINITY) / parts;
    this.#maxConnections = Math.max(Math.floor(part(header === undefined ? 3 : 6)), 1);
    this.#main = header === undefined ? null : { header, maxConnections: Math.ceil(part(1.5)) };
  }

  /**
   * The layer of one protocol. Closing it leaves the others open; the last one closes the port.
   *
   * @param header the first byte of its connections, 0 to 255: written by `dial`, and removed from
   *   what `accept` returns. Default: none, for Raft as it is; other headers must be above 4 then
   *
   * Throws a `RaftError` (`ERR_INVALID_CONFIG`) for a header that is taken or invalid.
   */
  layer(header: number | null = null): StreamLayer {
    this.#checkHeader(header);
    const accepted = new AcceptQueue();
    this.#layers.set(header, accepted);
    const port = this.#port;
    return {
      maxConnections:
        this.#main?.header === header ? this.#main.maxConnections : this.#maxConnections,
      get certificateEnd() {
        return port.certificateEnd;
      },
      accept: (withReaders?: boolean) => {
        this.#accept();
        return accepted.next(withReaders);
      },
      addr: () => port.addr(),
      close: async () => {
        accepted.close();
        if (this.#layers.get(header) === accepted) this.#layers.delete(header);
        if (this.#layers.size === 0) await this.#close();
      },
      dial: (address, timeout, signal) => this.#dial(header, address, timeout, signal),
      ...(supportsLogger(port) && { useLogger: (logger: Logger) => port.useLogger(logger) }),
    };
  }

  /** @internal Closes the connections that have sent no byte yet. */
  closeSilent(): void {
    for (const connection of this.#silent) connection.destroy();
    this.#silent.clear();
  }

  #checkHeader(header: number | null): void {
    const isByte = header === null || (Number.isInteger(header) && header >= 0 && header <= 255);
    if (!isByte) throw invalidConfig(`header must be a byte, 0 to 255, got ${header}`);
    if (this.#layers.has(header)) throw invalidConfig(`header ${header} has a layer already`);
    const headers = [header, ...this.#layers.keys()];
    const low = headers.find((other) => other !== null && other <= MAX_MESSAGE_TYPE);
    if (headers.includes(null) && low !== undefined) {
      const text = 'Raft messages without a header begin with 0 to 4';
      throw invalidConfig(`header must be above ${MAX_MESSAGE_TYPE}, got ${low}: ${text}`);
    }
  }

  async #dial(
    header: number | null,
    address: ServerAddress,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<StreamConnection> {
    const stream = await this.#port.dial(address, timeoutMs, signal);
    checkConnection('dial', stream);
    if (header !== null) stream.write(Uint8Array.of(header));
    return stream;
  }

  /**
   * Accepts connections until that fails. Then every layer learns of it, and the next call of its
   * `accept` tries again.
   */
  #accept(): void {
    if (this.#isAccepting || this.#layers.size === 0) return;
    this.#isAccepting = true;
    this.#port
      .accept(true)
      .then((stream) => {
        checkConnection('accept', stream);
        this.#isAccepting = false;
        this.#route(stream);
        this.#accept();
      })
      .catch((thrown: unknown) => {
        this.#isAccepting = false;
        for (const accepted of this.#layers.values()) accepted.fail(asError(thrown));
      });
  }

  /** Gives a connection to the layer that its first byte names. */
  #route(stream: StreamConnection): void {
    const connection: PeekedConnection = new PeekedConnection(stream, (firstByte) => {
      this.#silent.delete(connection);
      const named = firstByte === null ? undefined : this.#layers.get(firstByte);
      const accepted = named ?? (firstByte === null ? undefined : this.#layers.get(null));
      if (accepted === undefined) connection.destroy();
      else accepted.push(connection);
      return named !== undefined;
    });
    const [oldest] = this.#silent;
    const maxSilent = Math.min(MAX_SILENT_CONNECTIONS, this.#maxConnections);
    if (this.#silent.size >= maxSilent && oldest !== undefined) {
      this.#silent.delete(oldest);
      oldest.destroy();
    }
    this.#silent.add(connection);
    connection.peek();
  }

  async #close(): Promise<void> {
    this.closeSilent();
    await this.#port.close();
  }
}

/**
 * Shares the port of a node with other protocols, so that they need no port, certificate or
 * firewall rule of their own. Programs that can reach the port can also write to the log.
 *
 * @param port listens and dials; made by `newTCPStreamLayer`, for instance
 *
 * @example
 * ```ts
 * import { newMux, newNetworkTransport, newTCPStreamLayer } from 'quorate/transport';
 *
 * const mux = newMux(await newTCPStreamLayer('127.0.0.1:0', null));
 * const transport = newNetworkTransport(mux.layer(), 3, 10_000); // Raft
 * const greetings = mux.layer(0x67); // your own protocol
 *
 * const client = await greetings.dial(transport.localAddr(), 1000);
 * const server = await greetings.accept();
 * const ignored = { ended() {}, drained() {}, failed() {} };
 * server.start({ ...ignored, received: (bytes) => server.write(bytes) });
 * client.write(new TextEncoder().encode('hello'));
 * const received = (bytes: Uint8Array) => console.log(new TextDecoder().decode(bytes));
 * await new Promise<void>((done) => {
 *   client.start({ ...ignored, received: (bytes) => done(received(bytes)) });
 * });
 *
 * client.destroy();
 * server.destroy();
 * await greetings.close();
 * await transport.close();
 * ```
 * ```text
 * hello
 * ```
 */
export function newMux(port: StreamLayer): Mux {
  return new Mux(port);
}
