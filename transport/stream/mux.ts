import { invalidConfig } from '../../internal/checks.ts';
import { supportsLogger } from '../../internal/log/component-logger.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { checkComponents } from '../../raft/arguments.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import { AcceptQueue } from './accept-queue.ts';
import { PeekedConnection } from './peeked-connection.ts';
import { checkConnection, type StreamConnection, type StreamLayer } from './stream-layer.ts';

/** Maximum connections awaiting their first byte; beyond that, the oldest is closed. */
export const MAX_UNROUTED_CONNECTIONS = 256;
/** The highest Raft RPC type. A connection without a header starts with an RPC type byte. */
const MAX_MESSAGE_TYPE = 4;

/**
 * Multiplexes several protocols on one port, routing each connection by its first byte (the
 * header). Create one with {@link newMux}. No Go equivalent: Go applications implement their own.
 */
export class Mux {
  readonly #port: StreamLayer;
  /** Each protocol's accept queue, keyed by header. The key is `null` for standard Raft traffic. */
  readonly #layers = new Map<number | null, AcceptQueue>();
  readonly #unrouted = new Set<PeekedConnection>();
  /**
   * The connection limit for each protocol other than the main one, and for unrouted connections.
   * The limits add up to the port's limit if there are two protocols.
   */
  readonly #maxConnections: number;
  readonly #main: { readonly header: number | null; readonly maxConnections: number } | null;
  #isAccepting = false;

  /** @internal Use {@link newMux}. */
  constructor(port: StreamLayer);
  /** @internal Gives the `mainHeader` protocol two thirds of the connections, not one third. */
  constructor(port: StreamLayer, mainHeader: number | null);
  constructor(port: StreamLayer, header?: number | null) {
    checkComponents({ port });
    this.#port = port;
    const third = (port.maxConnections ?? Number.POSITIVE_INFINITY) / 3;
    this.#maxConnections = Math.max(Math.floor(header === undefined ? third : third / 2), 1);
    this.#main = header === undefined ? null : { header, maxConnections: Math.ceil(2 * third) };
  }

  /**
   * Returns a stream layer for one protocol. The port stays open until all its layers are closed.
   *
   * Throws a `RaftError` (`ERR_INVALID_CONFIG`) if the header is invalid or already in use.
   *
   * @param header the byte (0 to 255) that `dial` prepends and `accept` strips. Omit it for
   *   standard Raft traffic, in which case all other headers must be greater than 4
   */
  layer(header: number | null = null): StreamLayer {
    this.#checkHeader(header);
    const accepted = new AcceptQueue();
    this.#layers.set(header, accepted);
    const port = this.#port;
    return {
      maxConnections:
        this.#main?.header === header ? this.#main.maxConnections : this.#maxConnections,
      isExposed: port.isExposed,
      get certificateExpiry() {
        return port.certificateExpiry;
      },
      get certificateWarning() {
        return port.certificateWarning;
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
      assertDialable: port.assertDialable?.bind(port),
      prefetchDNS: port.prefetchDNS?.bind(port),
      resolveAll: port.resolveAll?.bind(port),
      ...(supportsLogger(port) && { useLogger: (logger: Logger) => port.useLogger(logger) }),
    };
  }

  /** @internal Closes the connections that have sent no byte yet. */
  closeUnrouted(): void {
    for (const connection of this.#unrouted) connection.destroy();
    this.#unrouted.clear();
  }

  #checkHeader(header: number | null): void {
    const isByte = header === null || (Number.isInteger(header) && header >= 0 && header <= 255);
    if (!isByte) throw invalidConfig(`header must be a byte, 0 to 255, got ${header}`);
    if (this.#layers.has(header)) throw invalidConfig(`header ${header} is already in use`);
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
   * Accepts connections until an error occurs. The error is reported to every layer, and the next
   * `accept` call on any of them retries.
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

  /** Routes a connection to a layer based on its first byte. */
  #route(stream: StreamConnection): void {
    const connection: PeekedConnection = new PeekedConnection(stream, (firstByte) => {
      this.#unrouted.delete(connection);
      const named = firstByte === null ? undefined : this.#layers.get(firstByte);
      const accepted = named ?? (firstByte === null ? undefined : this.#layers.get(null));
      if (accepted === undefined) connection.destroy();
      else accepted.push(connection);
      return named !== undefined;
    });
    const [oldest] = this.#unrouted;
    const maxUnrouted = Math.min(MAX_UNROUTED_CONNECTIONS, this.#maxConnections);
    if (this.#unrouted.size >= maxUnrouted && oldest !== undefined) {
      this.#unrouted.delete(oldest);
      oldest.destroy();
    }
    this.#unrouted.add(connection);
    connection.peek();
  }

  async #close(): Promise<void> {
    this.closeUnrouted();
    await this.#port.close();
  }
}

/**
 * Creates a multiplexer that shares a node's port with other protocols, so they need no separate
 * port, certificate or firewall rule. Any client that can connect to the port can also write to the
 * Raft log.
 *
 * @param port the underlying stream layer, for example from `newTCPStreamLayer`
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
