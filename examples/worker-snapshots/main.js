// Runs a single server that builds its snapshots in a worker thread. Run bootstrap.js first.
import { defaultConfig, loadOrCreateServerID, newRaft } from 'quorate';
import { newFileSnapshotStore } from 'quorate/snapshot';
import { newLMDBStore } from 'quorate/store/lmdb';
import { newInmemTransport } from 'quorate/transport';
import { withSnapshotWorker } from 'quorate/worker';

const fsm = await withSnapshotWorker(new URL('./inventory.js', import.meta.url), { gzipLevel: 1 });

const store = await newLMDBStore('data/raft');
const snapshots = await newFileSnapshotStore('data', 2);
const [, transport] = newInmemTransport('a');
const config = { ...defaultConfig(), localID: await loadOrCreateServerID(store, 'a') };
const raft = await newRaft(config, fsm, store, store, snapshots, transport);
for await (const isLeader of raft.leaderCh()) {
  if (isLeader) break;
}

await raft.apply(Buffer.from(JSON.stringify({ sku: 'apples', quantity: 5 })));
await raft.snapshot(); // built in the worker thread, like the automatic snapshots
console.log(fsm.stock.get('apples')); // 5 on the first run, 10 on the second

await raft.shutdown(); // also terminates the worker thread
await store.close();
