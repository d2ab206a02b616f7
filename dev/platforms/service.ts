/**
 * The sample service that each platform runs twice on the same data: a replica with a `durableMap`
 * and a lock, and a Raft node with a snapshot worker. It uses only the package's public API.
 */

import { spawnSync } from 'node:child_process';
import { appendFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { env, platform } from 'node:process';
import {
  bootstrapCluster,
  Configuration,
  defaultConfig,
  type FSM,
  newRaft,
  ServerSuffrage,
} from 'quorate';
import { durableMap, startReplica } from 'quorate/replica';
import { newFileSnapshotStore } from 'quorate/snapshot';
import { newLMDBStore } from 'quorate/store/lmdb';
import { newInmemTransport, newTLSStreamLayer } from 'quorate/transport';
import { typedFSM } from 'quorate/typed';
import { withSnapshotWorker } from 'quorate/worker';

const TIMEOUT_MS = 60_000;

/** Counts the starts in the map, under a lock. */
async function countInMap(data: string): Promise<number | undefined> {
  const machine = durableMap<string, { count: number }>(`${data}/map`);
  const place = { cluster: 'platforms', id: 'a', peers: { a: '127.0.0.1:1' } };
  const replica = await startReplica({ ...place, listen: '127.0.0.1:0', data, machine });
  // The harness sets this for the first run only.
  if (env['NEW_CLUSTER'] === 'true') await replica.init(TIMEOUT_MS);
  await replica.locks.request('starts', async (lock) => {
    const count = (machine.get('starts')?.count ?? 0) + 1;
    await replica.apply({ set: ['starts', { count }] }, { lock, timeout: TIMEOUT_MS });
  });
  const starts = machine.get('starts');
  await replica.close();
  return starts?.count;
}

/** Written at run time, so that no bundler has to know about a second entry point. */
const COUNTER_MODULE = `
  import { json } from 'node:stream/consumers';
  import { isMainThread } from 'node:worker_threads';

  export default () => ({
    count: 1,
    apply() {},
    snapshot() {
      if (isMainThread) throw new Error('the snapshot fell back to the main thread');
      return { persist: (sink) => sink.write(Buffer.from(String(this.count))), release() {} };
    },
    async restore(reader) {
      this.count = (await json(reader)) + 1;
    },
  });
`;

async function newCounter(data: string): Promise<{ fsm: FSM; state: { count: number } }> {
  if (!('Bun' in globalThis)) {
    const module = resolve(data, 'counter.mjs');
    writeFileSync(module, COUNTER_MODULE);
    // Verification would encode on the main thread.
    const options = { verify: false };
    const fsm = await withSnapshotWorker<FSM & { count: number }>(module, undefined, options);
    return { fsm, state: fsm };
  }
  // On a busy machine, Bun 1.3.11 usually crashes after a worker thread exits.
  const state = { count: 1 };
  const fsm = typedFSM({
    apply: () => {},
    snapshot: () => [state],
    async restore(items: AsyncIterable<{ count: number }>) {
      for await (const item of items) state.count = item.count + 1;
    },
  });
  return { fsm, state };
}

/** Throws unless the open store at `path` is locked, and hidden from child processes. */
function checkDescriptors(path: string): void {
  if (platform !== 'linux') return;
  if (spawnSync('flock', ['-n', `${path}/owner`, 'true']).status !== 1)
    throw new Error('the store is not locked');
  const { stdout } = spawnSync('ls', ['-l', '/proc/self/fd/'], { encoding: 'utf8' });
  if (stdout.includes(path)) throw new Error('a child process inherits a file of the store');
}

/** Counts starts in a snapshot. `apply` is a no-op, so log replay cannot mask a failed restore. */
async function countInSnapshot(data: string): Promise<number> {
  const config = { ...defaultConfig(), localID: 'a', heartbeatTimeout: 500, electionTimeout: 500 };
  const store = await newLMDBStore({ path: `${data}/raft` });
  checkDescriptors(resolve(data, 'raft'));
  const snapshots = await newFileSnapshotStore(data, 1);
  const [address, transport] = newInmemTransport('');
  if (store.lastIndex() === 0) {
    const servers = new Configuration([{ suffrage: ServerSuffrage.Voter, id: 'a', address }]);
    await bootstrapCluster(config, store, store, snapshots, transport, servers);
  }
  const { fsm, state } = await newCounter(data);
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  for await (const leads of raft.leaderCh()) if (leads) break;
  await raft.barrier(TIMEOUT_MS);
  await raft.snapshot();
  await raft.shutdown();
  await store.close();
  return state.count;
}

/** Throws unless TLS is refused on Bun and Deno, and gets as far as the credentials elsewhere. */
async function checkTLSSupport(): Promise<void> {
  const isSupported = !('Bun' in globalThis || 'Deno' in globalThis);
  const expected = isSupported ? 'ERR_INVALID_CONFIG' : 'ERR_UNSUPPORTED_PLATFORM';
  const code = await newTLSStreamLayer('127.0.0.1:0', null, { ca: '', cert: '', key: '' }).then(
    (layer) => layer.close(),
    (error: unknown) => Object(error).code,
  );
  if (code !== expected) throw new Error(`expected ${expected} from TLS, got ${code}`);
}

/** Appends the two counts, or the error, to `$DATA/result`. */
export async function serve(): Promise<void> {
  const data = env['DATA'];
  const report = (line: string) => appendFileSync(`${data}/result`, `${line}\n`);
  try {
    await checkTLSSupport();
    const inMap = await countInMap(`${data}/replica`);
    report(`map ${inMap}, snapshot ${await countInSnapshot(`${data}/node`)}`);
  } catch (error) {
    report(String(error));
    throw error;
  }
}
