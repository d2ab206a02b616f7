// Creates a cluster of one server. It fails if the server already has state.
//
// Run it by hand, once, on one server. Never put it in a startup script: after a disk loss, it would
// create a second, empty cluster.
import { bootstrapCluster, defaultConfig, loadOrCreateServerID } from 'quorate';
import { newFileSnapshotStore } from 'quorate/snapshot';
import { newLMDBStore } from 'quorate/store/lmdb';
import { newInmemTransport } from 'quorate/transport';

const store = await newLMDBStore('data/raft');
try {
  const snapshots = await newFileSnapshotStore('data', 2);
  const [address, transport] = newInmemTransport('a');
  const config = { ...defaultConfig(), localID: await loadOrCreateServerID(store, 'a') };
  const servers = [{ id: config.localID, address }];
  await bootstrapCluster(config, store, store, snapshots, transport, { servers });
} finally {
  await store.close();
}
