/**
 * Platform-neutral internals of `transport/` that add-ons depend on. Not exported by the package.
 * Also re-exports the public names that browser code needs, because `index.ts` requires Node.js.
 */

export { newInmemTransport } from './inmem-transport.ts';
export { AcceptLoop } from './network/accept-loop.ts';
export { ClientConnection } from './network/client-connection.ts';
export {
  ConnectionLimiter,
  type ConnectionUsage,
  DEFAULT_STALL_TIMEOUT_MS,
  type LimitedConnection,
} from './network/connection-limiter.ts';
export { newNetworkTransportWithConfig } from './network/new-network-transport.ts';
export { ReceiveBuffer } from './network/receive-buffer.ts';
export { canShare, type Protocol } from './network/shared-port.ts';
export { encodeParts, readAppendEntriesResponse } from './network/wire.ts';
export { readLog } from './network/wire-entries.ts';
export { newMux } from './stream/mux.ts';
export { readLogger, readSecret, readTLS } from './stream/read-tls-options.ts';
export { isReader, writeOwned } from './stream/stream-layer.ts';
