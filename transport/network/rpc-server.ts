import type { PeerName } from '../../raft/ports/transport.ts';
import type { StreamConnection, StreamLayer } from '../stream/stream-layer.ts';
import { AcceptLoop } from './accept-loop.ts';
import { ServerConnection, type ServerContext } from './server-connection.ts';

/** What a {@link RPCServer} needs. */
export interface RPCServerOptions extends ServerContext {
  /** Called when the last connection of a peer is closed. */
  disconnected(peer: PeerName): void;
}

/** Accepts connections of a stream layer and serves each of them. */
export class RPCServer {
  readonly #layer: StreamLayer;
  readonly #context: RPCServerOptions;
  readonly #accepting: AcceptLoop<ServerConnection>;

  constructor(layer: StreamLayer, context: RPCServerOptions) {
    this.#layer = layer;
    this.#context = context;
    this.#accepting = new AcceptLoop(layer, {
      clock: context.clock,
      logger: context.logger,
      serve: (stream) => this.#serve(stream),
      closed: (connection) => this.#closed(connection),
    });
  }

  /** Closes every connection after the replies to its current requests. */
  drainConnections(): void {
    for (const connection of this.#accepting.connections) connection.drain();
  }

  /** Stops listening and closes every connection; resolves when all are closed. */
  close(): Promise<void> {
    return this.#accepting.close();
  }

  #serve(stream: StreamConnection): ServerConnection {
    this.#context.logger.debug(
      { 'local-address': this.#layer.addr(), 'remote-address': stream.remoteAddress },
      'accepted connection',
    );
    return new ServerConnection(stream, this.#context);
  }

  #closed({ peer }: ServerConnection): void {
    if (peer === null) return;
    const others = this.#accepting.connections;
    if (!others.some((other) => other.peer?.id === peer.id)) this.#context.disconnected(peer);
  }
}
