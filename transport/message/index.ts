/**
 * Connections over anything that carries messages: ports of workers, WebSockets, data channels.
 * With it, nodes in pages and workers are members of a cluster, although nobody can dial them.
 *
 * @example
 * ```ts
 * import { newMessageStreamLayer } from 'quorate/transport/message';
 *
 * const layer = newMessageStreamLayer({ address: 'page-1' });
 * // in a page: layer.connect(new WebSocket('wss://server.example/raft'));
 * await layer.close();
 * ```
 *
 * @packageDocumentation
 */

export type { ChannelLike } from './channel-like.ts';
export type { MessageLink } from './link.ts';
export {
  type ConnectOptions,
  type MessageStreamLayer,
  type MessageStreamLayerOptions,
  newMessageStreamLayer,
} from './message-stream-layer.ts';
