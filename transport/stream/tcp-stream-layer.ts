import net from 'node:net';
import type { LineOutput } from '../../internal/log/line-logger.ts';
import type { Logger } from '../../internal/log/logger.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import { loggerOf } from '../loggers.ts';
import type { NetworkTransport } from '../network/network-transport.ts';
import type { NetworkTransportConfig } from '../network/network-transport-config.ts';
import { newTransportOver } from '../network/new-network-transport.ts';
import { maxIncomingConnections } from '../network/open-files.ts';
import { AcceptQueue } from './accept-queue.ts';
import { type HostLookup, hostLookup } from './host-lookup.ts';
import { isLoopback, listenOn } from './socket-address.ts';
import { openSocket, SocketConnection, socketOptions } from './socket-connection.ts';
import type { StreamConnection, StreamLayer } from './stream-layer.ts';

/** Plain TCP; made by {@link newTCPStreamLayer}. Go: `TCPStreamLayer`. */
export class TCPStreamLayer implements StreamLayer {
  /** Follows from how many files this process may open. */
  readonly maxConnections = maxIncomingConnections();
  readonly #server: net.Server;
  readonly #address: ServerAddress;
  readonly #accepted = new AcceptQueue();
  readonly #names: HostLookup;

  /** @internal */
  constructor(server: net.Server, address: ServerAddress, names: HostLookup = hostLookup) {
    this.#names = names;
    this.#server = server;
    this.#address = address;
    // Not the caller's address: behind a proxy on this machine, every caller has that of loopback.
    const kind = isLoopback(server.address()) ? 'loopback' : 'network';
    server.on('connection', (socket) => {
      const connection = new SocketConnection(socket);
      connection.origin = { kind };
      this.#accepted.push(connection);
    });
    server.on('error', (error) => this.#accepted.fail(error));
  }

  /** The next connection that comes in. Go: `TCPStreamLayer.Accept`. */
  accept(): Promise<StreamConnection> {
    return this.#accepted.next();
  }

  /** The advertised address, or else the bound one. Go: `TCPStreamLayer.Addr`. */
  addr(): ServerAddress {
    return this.#address;
  }

  /** Stops listening; connections that were accepted stay. Go: `TCPStreamLayer.Close`. */
  async close(): Promise<void> {
    // Closing the server completely would wait for its connections, which this layer does not
    // close.
    this.#server.close();
    this.#accepted.close();
  }

  /**
   * Opens a connection. Go: `TCPStreamLayer.Dial`.
   *
   * @param timeout limit in milliseconds; 0 for the system's own
   * @param signal gives up when aborted
   *
   * Throws a `RaftError`: `ERR_INVALID_ADDRESS`, or `ERR_DIAL` with the reason of the system.
   */
  async dial(
    address: ServerAddress,
    timeout: number,
    signal?: AbortSignal,
  ): Promise<StreamConnection> {
    const how = {
      address,
      event: 'connect',
      timeoutMs: timeout,
      signal,
      names: this.#names,
    } as const;
    return openSocket((options) => net.connect(options), how);
  }
}

/**
 * Listens on a TCP address.
 *
 * @param bindAddr `host:port` or `[ipv6]:port`; port 0 lets the system choose
 * @param advertise the address that peers use; `null` for the bound one
 *
 * Rejects with the system's error when the address cannot be bound, and with a `RaftError`:
 * `ERR_INVALID_ADDRESS` for what is no address, `ERR_NOT_ADVERTISABLE` when there is no concrete
 * one to tell peers, `ERR_OPEN_FILES` when the process may open too few files.
 */
export async function newTCPStreamLayer(
  bindAddr: string,
  advertise: ServerAddress | null,
): Promise<TCPStreamLayer> {
  const server = net.createServer(socketOptions);
  const address = await listenOn(server, bindAddr, advertise);
  return new TCPStreamLayer(server, address);
}

/**
 * A transport over TCP that listens on `bindAddr`.
 *
 * @param advertise the address that peers use; `null` for the bound one
 * @param maxPool idle connections kept for each peer, 0 or more
 * @param timeout limit for a call, in milliseconds; 0 for none
 * @param log a logger, or where its lines go; when absent, the logger of the node
 *
 * Rejects as {@link newTCPStreamLayer} does, and with `ERR_INVALID_CONFIG` for a bad number.
 * Go: `NewTCPTransport`, `NewTCPTransportWithLogger`.
 */
export function newTCPTransport(
  bindAddr: string,
  advertise: ServerAddress | null,
  maxPool: number,
  timeout: number,
  log?: Logger | LineOutput | null,
): Promise<NetworkTransport> {
  return newTCPTransportWithConfig(bindAddr, advertise, { maxPool, timeout, ...loggerOf(log) });
}

/** {@link newTCPTransport} with a logger. Go: `NewTCPTransportWithLogger`. */
export function newTCPTransportWithLogger(
  bindAddr: string,
  advertise: ServerAddress | null,
  maxPool: number,
  timeout: number,
  logger: Logger,
): Promise<NetworkTransport> {
  return newTCPTransportWithConfig(bindAddr, advertise, { maxPool, timeout, logger });
}

/**
 * {@link newTCPTransport} with a config, whose stream is made here. Go:
 * `NewTCPTransportWithConfig`.
 */
export async function newTCPTransportWithConfig(
  bindAddr: string,
  advertise: ServerAddress | null,
  config: Omit<NetworkTransportConfig, 'stream'>,
): Promise<NetworkTransport> {
  return newTransportOver(await newTCPStreamLayer(bindAddr, advertise), config);
}
