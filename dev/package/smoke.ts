/**
 * Smoke test. Restarts a node on a durable store and checks that all acknowledged commands survive,
 * half of them in a snapshot built by a worker thread, and restarts it again with the whole FSM in a
 * thread. Then starts replicas to exercise the lazily loaded modules.
 * Run `node smoke.ts` wherever the package is installed.
 */
import assert from 'node:assert/strict';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  bootstrapCluster,
  Configuration,
  defaultConfig,
  errors,
  type FSM,
  newRaft,
  Raft,
  RaftError,
  ServerSuffrage,
  silentLogger,
} from 'quorate';
import { durableMap, replicatedMap, startReplica } from 'quorate/replica';
import { newFileSnapshotStore } from 'quorate/snapshot';
import { newWALStore } from 'quorate/store/wal';
import { newInmemTransport } from 'quorate/transport';
import { newWorkerFSM, withSnapshotWorker } from 'quorate/worker';

const COMMANDS = 100;

/** Counts its commands. */
interface Counter extends FSM {
  readonly count: number;
  readonly restores: number;
  counts(): number[];
}

/** Inline, because this program is copied as a single file. */
const COUNTER_MODULE = `data:text/javascript,${encodeURIComponent(`
  import { json } from 'node:stream/consumers';
  import { isMainThread } from 'node:worker_threads';

  export default () => ({
    count: 0,
    restores: 0,
    apply() {
      this.count += 1;
    },
    counts() {
      return [this.count, this.restores];
    },
    snapshot() {
      if (isMainThread) throw new Error('the snapshot fell back to the main thread');
      return { persist: (sink) => sink.write(Buffer.from(String(this.count))), release() {} };
    },
    async restore(reader) {
      this.count = await json(reader);
      this.restores += 1;
    },
  });
`)}`;

/** Starts a node in `path`, applies `commands` commands, and returns the result of `read`. */
async function runNode(
  path: string,
  commands: number,
  fsm: FSM,
  read: () => number[] | Promise<number[]>,
): Promise<number[]> {
  const config = { ...defaultConfig(), localID: 'a', logLevel: 'ERROR' as const };
  const store = await newWALStore({ path });
  const snapshots = await newFileSnapshotStore(path, 1, { write: () => true });
  const [address, transport] = newInmemTransport('');
  if (store.lastIndex() === 0) {
    const self = { suffrage: ServerSuffrage.Voter, id: config.localID, address };
    const servers = new Configuration([self]);
    await bootstrapCluster(config, store, store, snapshots, transport, servers);
  }
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  for await (const leads of raft.leaderCh()) if (leads) break;
  const command = Uint8Array.of(1);
  const propose = () =>
    Promise.all(Array.from({ length: commands / 2 }, () => raft.apply(command, 10_000)));
  await propose();
  if (commands > 0) await raft.snapshot();
  await propose();
  await raft.barrier(10_000);
  const counts = await read();
  await raft.shutdown();
  await store.close();
  return counts;
}

/** Checks that entry points share classes and errors, and that stack traces keep function names. */
async function checkReplica(data: string): Promise<void> {
  const options = { id: 'a', cluster: 'smoke', logger: silentLogger };
  const discover = { bind: '127.0.0.1:0' };
  const joining = { address: '127.0.0.1:0', discover, data: join(data, 'joining') };
  await (await startReplica({ ...options, ...joining, machine: replicatedMap() })).close();

  const peers = { a: '127.0.0.1:1' };
  const bootstrapping = { peers, listen: '127.0.0.1:0', data: join(data, 'bootstrapping') };
  const replica = await startReplica({ ...options, ...bootstrapping, machine: replicatedMap() });
  await replica.init();
  await replica.apply({ set: ['key', 1] });
  const { raft } = replica;
  await replica.close();
  assert.ok(raft instanceof Raft);
  await assert.rejects(raft.barrier(0), (error) => error instanceof errors.ErrRaftShutdown);
  assert.throws(() => durableMap(''), RaftError);
  assert.throws(() => durableMap(''), { stack: /at throwInvalid .*\n +at durableMap / });
  const reloadable = { ...raft.reloadableConfig(), heartbeatTimeout: -1 };
  await assert.rejects(async () => raft.reloadConfig(reloadable), {
    stack: /at Raft\.reloadConfig /,
  });
}

await using folder = await mkdtempDisposable(join(tmpdir(), 'quorate-smoke-'));
// Verification would encode on the main thread.
const options = { verify: false };
const first = await withSnapshotWorker<Counter>(COUNTER_MODULE, undefined, options);
assert.deepEqual(await runNode(folder.path, COMMANDS, first, () => first.counts()), [COMMANDS, 0]);
const second = await withSnapshotWorker<Counter>(COUNTER_MODULE, undefined, options);
assert.deepEqual(await runNode(folder.path, 0, second, () => second.counts()), [COMMANDS, 1]);
const third = await newWorkerFSM<Counter>(COUNTER_MODULE);
assert.deepEqual(await runNode(folder.path, 0, third, () => third.call('counts')), [COMMANDS, 1]);
await checkReplica(join(folder.path, 'replica'));
console.log(`${COMMANDS} commands survived a restart on Node ${process.version}`);
