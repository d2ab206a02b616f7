import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it, type TestContext } from 'vitest';
import { bundleProgram } from '../dev/fixtures/bundled-program.ts';
import { needs } from '../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { freeAddress } from '../dev/processes/cluster/ports.ts';

const HANG_LIMIT_MS = 60_000;

const program = await bundleProgram(`
import { appendFileSync, existsSync, mkdirSync, rmSync } from 'node:fs';
import { Configuration, defaultConfig, newRaft, silentLogger } from './index.ts';
import { durableMap, replicatedMap, startReplica } from './addons/replica/index.ts';
import { newInmemSnapshotStore } from './snapshot/index.ts';
import { newLMDBStore } from './store/lmdb/index.ts';
import { newWALStore } from './store/wal/index.ts';
import { newInmemTransport } from './transport/index.ts';

const [disk, otherDisk, scenario, replicaAddress] = process.argv.slice(2);
const path = disk + '/store';
const ballast = disk + '/ballast';

function fillDisk(file = ballast) {
  try {
    for (;;) appendFileSync(file, Buffer.alloc(1e6));
  } catch (error) {
    if (error.code !== 'ENOSPC') throw error;
  }
}

/** Returns the number of acknowledged writes. */
async function writeUntilFull(write) {
  let count = 0;
  // lmdb 3.5.6 overflowed its error buffer once the file offset had eight digits.
  for (; count < 31; count += 1) await write(count, new Uint8Array(count < 11 ? 1e6 : 20_000));
  fillDisk();
  try {
    for (; ; count += 1) await write(count, new Uint8Array(20_000));
  } catch {
    return count;
  }
}

async function runNode(openStore) {
  const store = await openStore({ path });
  const timeouts = { heartbeatTimeout: 50, leaderLeaseTimeout: 50 };
  // Otherwise the node might refuse a command before the store can fail.
  const config = { ...defaultConfig(), ...timeouts, maxLogBytes: Infinity, localID: 'a', logger: silentLogger };
  const fsm = { apply() {}, snapshot() {}, restore() {} };
  const [address, transport] = newInmemTransport('a');
  const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  await raft.bootstrapCluster(new Configuration([{ id: 'a', address }]));
  await raft.leaderCh().receive();
  await raft.barrier();
  const before = raft.lastIndex();
  const count = await writeUntilFull((_, data) => raft.apply(data));
  await raft.stopped;
  await store.close();
  rmSync(ballast);
  const reopened = await openStore({ path });
  console.log(raft.fatal.code, reopened.lastIndex() >= before + count ? 'intact' : 'lost writes');
  await reopened.close();
}

function startMap(machine, data = otherDisk) {
  const options = { cluster: 'c', id: 'a', peers: { a: replicaAddress }, data };
  return startReplica({ ...options, logger: silentLogger, machine });
}

async function runDurableMap() {
  const replica = await startMap(durableMap(path));
  await replica.init();
  const count = await writeUntilFull((key, data) => replica.apply({ set: [key, data] }));
  const error = await replica.stopped;
  await replica.close();
  rmSync(ballast);
  const map = durableMap(path);
  const restarted = await startMap(map);
  await restarted.sync();
  console.log(error.code, map.size >= count ? 'intact' : 'lost writes');
  await restarted.close();
}

async function reopenWithoutLockFile() {
  await (await newLMDBStore({ path })).close();
  rmSync(path + '/lock.mdb');
  fillDisk();
  await newLMDBStore({ path }).catch((error) => console.log(error.code));
  rmSync(ballast);
  await (await newLMDBStore({ path })).close();
}

async function createOnFullDisk() {
  fillDisk();
  await newLMDBStore({ path }).catch((error) => console.log(error.code));
  await startMap(durableMap(disk + '/map')).catch((error) => console.log(error.code));
  rmSync(ballast);
  await (await newLMDBStore({ path })).close();
  await (await startMap(durableMap(disk + '/map'))).close();
}

async function restartWithUnfinishedSnapshot() {
  const replica = await startMap(replicatedMap(), disk);
  await replica.init();
  await replica.apply({ set: ['before', 1] });
  const unfinished = disk + '/snapshots/2-9-1000.tmp';
  mkdirSync(unfinished);
  await startMap(replicatedMap(), disk).catch((error) => console.log(error.code));
  console.log(existsSync(unfinished) ? 'kept' : 'deleted');
  await replica.close();
  // Whether opening needs space otherwise depends on LMDB's free pages.
  rmSync(disk + '/raft/lock.mdb');
  fillDisk(unfinished + '/state.bin');
  const map = replicatedMap();
  const restarted = await startMap(map, disk);
  await restarted.apply({ set: ['after', 2] });
  console.log(map.size + ' keys');
  await restarted.close();
}

await {
  create: createOnFullDisk,
  LMDB: () => runNode(newLMDBStore),
  WAL: () => runNode(newWALStore),
  durableMap: runDurableMap,
  reopen: reopenWithoutLockFile,
  unfinished: restartWithUnfinishedSnapshot,
}[scenario]();
`);

/** Runs a scenario on a small private file system. Rejects if the process crashes. */
async function run(context: TestContext, scenario: string): Promise<string> {
  needs(context, 'mount namespaces');
  const disk = await temporaryDirectory(context.onTestFinished);
  const otherDisk = await temporaryDirectory(context.onTestFinished);
  const script = 'ulimit -c 0; mount -t tmpfs -o size=48m small "$3" && exec "$@"';
  const command = [process.execPath, program, disk, otherDisk, scenario, await freeAddress()];
  const args = ['-rm', 'sh', '-c', script, 'sh', ...command];
  const { stdout } = await promisify(execFile)('unshare', args, { timeout: HANG_LIMIT_MS });
  return stdout.trim();
}

it.for(['LMDB', 'WAL', 'durableMap'])(
  'stops with ERR_STORE_FULL and keeps acknowledged writes (%s)',
  async (scenario, context) => {
    expect(await run(context, scenario)).toBe('ERR_STORE_FULL intact');
  },
);

it('rejects with ERR_STORE_FULL when creating a store or map', async (context) => {
  expect(await run(context, 'create')).toBe('ERR_STORE_FULL\nERR_STORE_FULL');
});

it('rejects with ERR_STORE_FULL if there is no space for the lock file', async (context) => {
  expect(await run(context, 'reopen')).toBe('ERR_STORE_FULL');
});

it('restarts a replica whose unfinished snapshot leaves no room to open the log', async (context) => {
  expect(await run(context, 'unfinished')).toBe('ERR_STORE_LOCKED\nkept\n2 keys');
});
