/**
 * The service that every row runs twice in one directory: a replica with a `durableMap` and a lock,
 * and a node whose snapshot a worker thread writes and reads. It imports only the package.
 */
import { appendFileSync } from 'node:fs';
import { env } from 'node:process';
import { bootstrapCluster, Configuration, defaultConfig, newRaft, ServerSuffrage } from 'quorate';
import { durableMap, startReplica } from 'quorate/replica';
import { newFileSnapshotStore } from 'quorate/snapshot';
import { workerFormat } from 'quorate/snapshot/worker';
import { newLMDBStore } from 'quorate/store/lmdb';
import { newInmemTransport } from 'quorate/transport';
import { typedFSM } from 'quorate/typed';

const TIMEOUT_MS = 60_000;

/** Counts the starts in the map, under a lock. */
async function countInMap(data: string): Promise<number | undefined> {
  const machine = durableMap<string, { count: number }>(`${data}/map`);
  const place = { cluster: 'platforms', id: 'a', peers: { a: '127.0.0.1:1' } };
  const replica = await startReplica({ ...place, listen: '127.0.0.1:0', data, machine });
  await replica.locks.request('starts', async (lock) => {
    const count = (machine.get('starts')?.count ?? 0) + 1;
    await replica.apply({ set: ['starts', { count }] }, { lock, timeout: TIMEOUT_MS });
  });
  const starts = machine.get('starts');
  await replica.close();
  return starts?.count;
}

/** Counts the starts in a snapshot. The log cannot stand in for it: `apply` counts nothing. */
async function countInSnapshot(data: string): Promise<number> {
  let count = 1;
  const machine = {
    apply: () => {},
    snapshot: () => [{ count }],
    async restore(items: AsyncIterable<{ count: number }>) {
      for await (const item of items) count = item.count + 1;
    },
  };
  const config = { ...defaultConfig(), localID: 'a', heartbeatTimeout: 500, electionTimeout: 500 };
  const store = await newLMDBStore({ path: `${data}/raft` });
  const snapshots = await newFileSnapshotStore(data, 1);
  const [address, transport] = newInmemTransport('');
  if (store.lastIndex() === 0) {
    const servers = new Configuration([{ suffrage: ServerSuffrage.Voter, id: 'a', address }]);
    await bootstrapCluster(config, store, store, snapshots, transport, servers);
  }
  // On a busy machine, Bun 1.3.11 crashes in most runs after the thread has ended.
  const fsm = typedFSM(machine, undefined, 'Bun' in globalThis ? undefined : workerFormat());
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  for await (const leads of raft.leaderCh()) if (leads) break;
  await raft.barrier(TIMEOUT_MS);
  await raft.snapshot();
  await raft.shutdown();
  await store.close();
  return count;
}

/** Adds one line to the file `result` in the directory `$DATA`: the two counts, or the error. */
export async function serve(): Promise<void> {
  const data = env['DATA'];
  const report = (line: string) => appendFileSync(`${data}/result`, `${line}\n`);
  try {
    const inMap = await countInMap(`${data}/replica`);
    report(`map ${inMap}, snapshot ${await countInSnapshot(`${data}/node`)}`);
  } catch (error) {
    report(String(error));
    throw error;
  }
}
