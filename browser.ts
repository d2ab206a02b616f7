// Omitting the Node.js-only exports would produce an unhelpful bundler error. It would also make
// the types wrong, because TypeScript ignores the "browser" condition.
/**
 * The browser build of the subpaths that depend on Node.js. Bundlers select it through the
 * "browser" condition of `exports` in package.json. Portable exports are the same code as in
 * Node.js; the rest throw an error that suggests an alternative.
 *
 * @experimental
 */
import { needsNode } from './internal/needs-node.ts';

export { GossipError } from './addons/gossip/wire/errors.ts';
export { newObserver, Observer } from './observer/observer.ts';
export { openTelemetryMeter } from './observer/open-telemetry.ts';
export { METRICS, silentMeter } from './raft/ports/metrics.ts';
export { newCowMap } from './snapshot/cow-map.ts';
export {
  DiscardSnapshotSink,
  DiscardSnapshotStore,
  newDiscardSnapshotStore,
} from './snapshot/discard-snapshot-store.ts';
export { FileSnapshotSink } from './snapshot/file/file-snapshot-sink.ts';
export { FileSnapshotStore } from './snapshot/file/file-snapshot-store.ts';
export {
  InmemSnapshotSink,
  InmemSnapshotStore,
  newInmemSnapshotStore,
} from './snapshot/inmem-snapshot-store.ts';
export {
  InmemCommitTrackingStore,
  InmemStore,
  newInmemCommitTrackingStore,
  newInmemStore,
} from './store/inmem-store.ts';
export { LogCache, newLogCache } from './store/log-cache.ts';
export {
  InmemTransport,
  newInmemAddr,
  newInmemTransport,
  newInmemTransportWithTimeout,
} from './transport/inmem-transport.ts';
export { NetworkTransport } from './transport/network/network-transport.ts';
export {
  DefaultMaxRPCsInFlight,
  DefaultTimeoutScale,
} from './transport/network/network-transport-config.ts';
export {
  newNetworkTransport,
  newNetworkTransportWithConfig,
  newNetworkTransportWithLogger,
} from './transport/network/new-network-transport.ts';
export { newMux } from './transport/stream/mux.ts';

const MESSAGES = "'quorate/transport/message'";
export const SocketConnection = needsNode('SocketConnection', MESSAGES);
export const TCPStreamLayer = needsNode('TCPStreamLayer', MESSAGES);
export const newTCPStreamLayer = needsNode('newTCPStreamLayer', MESSAGES);
export const newTCPTransport = needsNode('newTCPTransport', MESSAGES);
export const newTCPTransportWithConfig = needsNode('newTCPTransportWithConfig', MESSAGES);
export const newTCPTransportWithLogger = needsNode('newTCPTransportWithLogger', MESSAGES);
export const newTLSStreamLayer = needsNode('newTLSStreamLayer', MESSAGES);
export const newTLSTransport = needsNode('newTLSTransport', MESSAGES);

const INDEXED_DB = "'quorate/store/indexeddb'";
export const newLMDBStore = needsNode('newLMDBStore', INDEXED_DB);
export const newWALStore = needsNode('newWALStore', INDEXED_DB);
export const newFileSnapshotStore = needsNode('newFileSnapshotStore', INDEXED_DB);
export const newFileSnapshotStoreWithLogger = newFileSnapshotStore;

export const createConnectionStream = needsNode('createConnectionStream', "'connection.start()'");
export const createSinkStream = needsNode('createSinkStream', "'sink.write()'");

const SERVERS = "'new Configuration()' from 'quorate'";
export const readConfigJSON = needsNode('readConfigJSON', SERVERS);
export const readPeersJSON = needsNode('readPeersJSON', SERVERS);

export const withSnapshotWorker = needsNode(
  'withSnapshotWorker',
  'snapshots without worker threads',
);

export const newWorkerFSM = needsNode('newWorkerFSM', 'an FSM on the same thread as its node');

export const createGossip = needsNode('createGossip', 'a static list of server addresses');

export const newLogger = needsNode('newLogger', "the 'logLevel' and 'logOutput' config options");
