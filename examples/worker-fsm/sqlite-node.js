// Starts a node, and provides writes and linearizable reads. Both work only on the leader.
import { defaultConfig, loadOrCreateServerID, newRaft } from 'quorate';
import { newFileSnapshotStore } from 'quorate/snapshot';
import { newLMDBStore } from 'quorate/store/lmdb';
import { newWorkerFSM } from 'quorate/worker';

// JSON and SQLite would silently convert or ignore any other value.
function checkParameters(parameters) {
  const isValid = (value) => value === null || typeof value === 'string' || Number.isFinite(value);
  if (!parameters.every(isValid))
    throw new TypeError('parameters must be strings, numbers or null');
}

export async function startNode(name, directory, transport) {
  // Open the store first. Its lock keeps a second process from deleting a database that is in use.
  const store = await newLMDBStore(`${directory}/raft`);
  let localID;
  let fsm;
  let raft;
  try {
    localID = await loadOrCreateServerID(store, name);
    const snapshots = await newFileSnapshotStore(directory, 2);
    fsm = await newWorkerFSM(new URL('./sqlite-fsm.js', import.meta.url), { directory });
    // The database starts empty, so never set noSnapshotRestoreOnStart.
    const config = { ...defaultConfig(), localID };
    raft = await newRaft(config, fsm, store, store, snapshots, transport);
  } catch (error) {
    await fsm?.close().catch(() => {}); // report the first error
    await store.close();
    throw error;
  }

  return {
    id: localID,
    raft,
    fsm,
    async execute(sql, ...parameters) {
      checkParameters(parameters);
      const future = raft.apply(Buffer.from(JSON.stringify({ sql, parameters })));
      await future;
      const response = future.response();
      if (response instanceof Error) throw response;
      return response;
    },
    async query(sql, ...parameters) {
      checkParameters(parameters);
      await raft.readIndex();
      return fsm.call('query', sql, parameters);
    },
    async close() {
      await raft.shutdown(); // also closes the database and ends the thread
      await store.close();
    },
  };
}
