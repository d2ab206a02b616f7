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
  readonly #accepting: AcceptLoop;
  readonly #connections = new Map<StreamConnection, ServerConnection>();

  constructor(layer: StreamLayer, context: RPCServerOptions) {
    this.#layer = layer;
    this.#context = context;
    this.#accepting = new AcceptLoop(layer, context, (stream) => this.#serve(stream));
  }

  /** Closes every connection after the replies to its current requests. */
  drainConnections(): void {
    for (const connection of this.#connections.values()) connection.drain();
  }

  /** Stops listening and closes every connection; resolves when all are closed. */
  async close(): Promise<void> {
    await this.#accepting.close();
    const closing = [...this.#connections];
    for (const [, connection] of closing) connection.destroy();
    await Promise.all(closing.map(([stream]) => stream.closed));
  }

  #serve(stream: StreamConnection): void {
    this.#context.logger.debug(
      { 'local-address': this.#layer.addr(), 'remote-address': stream.remoteAddress },
      'accepted connection',
    );
    const connection = new ServerConnection(stream, this.#context);
    this.#connections.set(stream, connection);
    void stream.closed.then(() => {
      this.#connections.delete(stream);
      this.#closed(connection);
    });
  }

  #closed({ peer }: ServerConnection): void {
    if (peer === null) return;
    const others = [...this.#connections.values()];
    if (!others.some((other) => other.peer?.id === peer.id)) this.#context.disconnected(peer);
  }
}
