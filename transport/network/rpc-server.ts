import type { PeerName } from '../../raft/ports/transport.ts';
import type { StreamLayer } from '../stream/stream-layer.ts';
import { AcceptLoop } from './accept-loop.ts';
import { ServerConnection, type ServerContext } from './server-connection.ts';

/** What {@link serveRPCs} needs. */
export interface RPCServerOptions extends ServerContext {
  /** Called when the last connection of a peer is closed. */
  disconnected(peer: PeerName): void;
}

/** Accepts connections of a stream layer and serves each of them. */
export function serveRPCs(
  layer: StreamLayer,
  context: RPCServerOptions,
): AcceptLoop<ServerConnection> {
  const { clock, logger } = context;
  const accepting: AcceptLoop<ServerConnection> = new AcceptLoop(layer, {
    clock,
    logger,
    serve(stream) {
      const fields = { 'local-address': layer.addr(), 'remote-address': stream.remoteAddress };
      logger.debug(fields, 'accepted connection');
      return new ServerConnection(stream, context);
    },
    closed({ peer }) {
      const hasOther = accepting.connections.some((other) => other.peer?.id === peer?.id);
      if (peer !== null && !hasOther) context.disconnected(peer);
    },
  });
  return accepting;
}
