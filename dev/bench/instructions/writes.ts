// Three servers in one process, with sockets and files. Callgrind counts their writes.
import './steady.ts';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { replicatedMap, startReplica } from '../../../addons/replica/index.ts';
import {
  Configuration,
  defaultConfig,
  newRaft,
  RaftState,
  ServerSuffrage,
} from '../../../index.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import { newTCPTransport } from '../../../transport/index.ts';
import { freeAddress } from '../../processes/cluster/ports.ts';
import { LOADS } from './loads.ts';
import { stopTime } from './steady.ts';

const NAMES = ['a', 'b', 'c'];
const KEYS = 1000;

const [name, directory = ''] = process.argv.slice(2);
const load = LOADS.find((one) => one.name === name);
if (load === undefined) throw new Error(`expected the name of a load, got ${name}`);
const VALUE = new Uint8Array(load.commandBytes ?? 256);

/** Valgrind makes the process a hundred times slower while it starts. */
const timing = { heartbeatTimeout: 3000, electionTimeout: 3000, leaderLeaseTimeout: 3000 };

/** If the servers could see time pass, the count would depend on the speed of the machine. */
async function requireStoppedClock(): Promise<void> {
  const beforeMs = systemClock.monotonicMs();
  await sleep(1);
  if (systemClock.monotonicMs() !== beforeMs) throw new Error('the system clock has not stopped');
}

async function stopTimeAtLeader<T>(servers: T[], leads: (server: T) => boolean): Promise<T> {
  for (; ; await sleep(100)) {
    const leader = servers.find(leads);
    if (leader === undefined) continue;
    stopTime();
    await requireStoppedClock();
    return leader;
  }
}

type Write = (count: number) => PromiseLike<unknown>;

async function startNodes(directory: string): Promise<Write> {
  const fsm = () => ({
    apply() {},
    snapshot: () => Promise.reject(new Error('no snapshot is due')),
    async restore() {},
  });
  const start = async (id: string) => {
    const transport = await newTCPTransport('127.0.0.1:0', null, 3, 10_000);
    const store = await newWALStore({ path: join(directory, id) });
    const config = { ...defaultConfig(), ...timing, localID: id, logger: silentLogger };
    const raft = await newRaft(config, fsm(), store, store, newInmemSnapshotStore(), transport);
    return { raft, server: { suffrage: ServerSuffrage.Voter, id, address: transport.localAddr() } };
  };
  const nodes = await Promise.all(NAMES.map(start));
  await nodes[0]?.raft.bootstrapCluster(new Configuration(nodes.map(({ server }) => server)));
  const { raft } = await stopTimeAtLeader(nodes, (node) => node.raft.state() === RaftState.Leader);
  return () => raft.apply(VALUE);
}

async function startReplicas(directory: string): Promise<Write> {
  const peers: Record<string, string> = {};
  for (const id of NAMES) peers[id] = await freeAddress();
  const config = { ...timing, snapshotThreshold: 2 ** 31 };
  const options = { cluster: 'bench', peers, config, logger: silentLogger };
  const start = (id: string) => {
    const machine = replicatedMap<string, Uint8Array>();
    return startReplica({ ...options, id, data: join(directory, id), machine });
  };
  const replicas = await Promise.all(NAMES.map(start));
  await replicas[0]?.init(0);
  await Promise.all(replicas.map((replica) => replica.apply({ set: [replica.id, VALUE] }, 0)));
  const leader = await stopTimeAtLeader(replicas, (one) => one.status().leader === one.id);
  return (count) => leader.apply({ set: [`key/${count % KEYS}`, VALUE] });
}

const write = await (load.isReplica ? startReplicas : startNodes)(directory);

/** The writers begin together, so that the batches are the same in each run. */
async function writeAll(writes: number, writers: number): Promise<void> {
  for (let count = 0; count < writes;) {
    const batch: PromiseLike<unknown>[] = [];
    for (; batch.length < writers; count += 1) batch.push(write(count));
    await Promise.all(batch);
  }
}

/** Counts instructions until exit. Valgrind only polls for vgdb requests while code runs. */
async function beginCount(): Promise<void> {
  const order = [`--pid=${process.pid}`, '--max-invoke-ms=0', 'instrumentation', 'on'];
  const vgdb = spawn('vgdb', order, { stdio: 'ignore' });
  while (vgdb.exitCode === null) await sleep(1);
  if (vgdb.exitCode !== 0) throw new Error('expected to run under Callgrind');
}

await writeAll(load.warmUpWrites, load.writers);
// The first child process deoptimizes Node's own code, which must not happen in `beginCount`.
await once(spawn('vgdb', ['--help'], { stdio: 'ignore' }), 'exit');
// Buffers could otherwise cause a collection during the count. Some code is optimized again.
globalThis.gc?.();
await writeAll(load.writes / 2, load.writers);
// Exclude JIT compilation from the count.
setFlagsFromString('--no-turbofan');
await beginCount();
await writeAll(load.writes, load.writers);
process.exit();
