/**
 * Transports that carry Raft RPCs between nodes.
 *
 * `NetworkTransport` implements hashicorp/raft's wire protocol over a `StreamLayer`, so Node.js and
 * Go servers can share a cluster. Create one with `newTLSTransport` for mutual TLS (mTLS),
 * `newTCPTransport` for plain TCP on a trusted network, or `newNetworkTransport` for a custom
 * stream layer. `newMux` shares a port with other protocols, and `InmemTransport` connects nodes
 * within one process for tests.
 *
 * @example
 * ```ts
 * import { newTCPTransport } from 'quorate/transport';
 *
 * const transport = await newTCPTransport('127.0.0.1:0', null, 3, 10_000);
 * console.log(transport.localAddr());
 * await transport.close();
 * ```
 *
 * @packageDocumentation
 */

export {
  InmemTransport,
  type InmemTransportOptions,
  newInmemAddr,
  newInmemTransport,
  newInmemTransportWithTimeout,
} from './inmem-transport.ts';
export { NetworkTransport } from './network/network-transport.ts';
export {
  DefaultMaxRPCsInFlight,
  DefaultTimeoutScale,
  type NetworkTransportConfig,
} from './network/network-transport-config.ts';
export {
  newNetworkTransport,
  newNetworkTransportWithConfig,
  newNetworkTransportWithLogger,
} from './network/new-network-transport.ts';
export { createConnectionStream } from './stream/connection-stream.ts';
export { type Mux, newMux } from './stream/mux.ts';
export { SocketConnection, type SocketLike } from './stream/socket-connection.ts';
export type { StreamConnection, StreamHandler, StreamLayer } from './stream/stream-layer.ts';
export {
  newTCPStreamLayer,
  newTCPTransport,
  newTCPTransportWithConfig,
  newTCPTransportWithLogger,
  TCPStreamLayer,
} from './stream/tcp-stream-layer.ts';
export {
  newTLSStreamLayer,
  newTLSTransport,
  type PEM,
  type TLSCredentials,
  type TLSOptions,
  type TLSStreamLayer,
} from './stream/tls-stream-layer.ts';
