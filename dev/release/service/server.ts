/**
 * A cluster member for the rolling upgrade test. Takes {@link ServerOptions} as a JSON argument,
 * serves newline-delimited JSON requests from stdin, and shuts down at EOF.
 */
import process from 'node:process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Raft } from 'quorate';
import { startReplica } from 'quorate/replica';
import { newTCPTransport } from 'quorate/transport';
import { newMachines, type Settings, startRaftNode } from './service.ts';

export interface ServerOptions {
  /** A Raft node on either store, a replica, or a diskless worker that holds a lock until exit. */
  readonly kind: 'wal' | 'lmdb' | 'replica' | 'holder';
  readonly id: string;
  readonly peers: Readonly<Record<string, string>>;
  readonly data: string;
}

interface Server {
  raft(): Raft | null;
  /** Creates a cluster of replicas. */
  init?(): Promise<void>;
  isReady(): boolean;
  write(line: string): Promise<unknown>;
  state(): Promise<object>;
  /** Resolves with the fatal error, or with `null` after `close()`. */
  readonly stopped: Promise<Error | null>;
  close(): Promise<void>;
}

const TIMEOUT_MS = 60_000;
/** A member that has missed more than `trailingLogs` entries needs a snapshot. */
const config: Settings = { trailingLogs: 5, logLevel: 'INFO' };

function print(line: object): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

async function startRaftServer(options: ServerOptions, store: 'wal' | 'lmdb'): Promise<Server> {
  const transport = await newTCPTransport(options.peers[options.id] ?? '', null, 3, 10_000);
  const node = await startRaftNode({ ...options, store, transport, config });
  return {
    raft: () => node.raft,
    isReady: () => node.raft.leader() !== '',
    write: async (line) => await node.apply(line),
    state: async () => ({ lines: node.lines }),
    stopped: node.raft.stopped,
    close: node.close,
  };
}

async function startReplicaServer({ kind, id, peers, data }: ServerOptions): Promise<Server> {
  const isHolder = kind === 'holder';
  const { machine, machines } = newMachines(isHolder ? undefined : data);
  const shared = { cluster: 'rolled', machine, machines, config };
  const replica = isHolder
    ? await startReplica({ ...shared, voter: false, join: Object.values(peers) })
    : await startReplica({ ...shared, id, peers, data });
  const lock = isHolder ? await replica.lock('held', { ttl: TIMEOUT_MS }) : null;
  const options = { timeout: TIMEOUT_MS, ...(lock && { lock }) };
  // The job's lock moves between replicas as they restart.
  const job = async (signal: AbortSignal, token: number) => {
    while (!signal.aborted) {
      await replica.apply(`job ${token}`, { lock: token }).catch(() => {});
      await sleep(200);
    }
  };
  if (!isHolder) void replica.singleton('job', job, { ttl: 3000 });
  return {
    raft: () => replica.raft,
    init: () => replica.init(TIMEOUT_MS),
    isReady: () => replica.ready,
    write: (line) =>
      Promise.all([
        replica.apply(line, options),
        replica.machines.memory.apply({ set: [line, 1], ttl: 3_600_000 }, options),
        replica.machines.disk.apply({ changes: [{ set: [line, 1], ttl: 3_600_000 }] }, options),
      ]),
    async state() {
      await replica.once('once', () => replica.apply('once', options));
      const isFree = await replica.locks.request('held', { ifAvailable: true }, Boolean);
      await replica.sync(TIMEOUT_MS);
      const memory = machines.memory.list();
      const disk = machines.disk.list();
      return { lines: machine.lines, memory, disk, isFree };
    },
    stopped: replica.stopped,
    async close() {
      await lock?.release();
      await replica.close();
    },
  };
}

async function handleRequest(server: Server, op: string, text: string): Promise<unknown> {
  if (op === 'init') return await server.init?.();
  if (op === 'write') return await server.write(text);
  if (op === 'state') return await server.state();
  if (op === 'isReady') return server.isReady();
  const raft = server.raft();
  if (raft === null) throw new Error('the Raft node has not started');
  if (op === 'leader') return raft.leaderWithID().id;
  if (op === 'lastIndex') return raft.lastIndex();
  if (op === 'snapshot') return void (await raft.snapshot());
  if (op === 'transfer') return await raft.leadershipTransferToServer(text, peers[text] ?? '');
  throw new Error(`expected a known op, got ${op}`);
}

const options: ServerOptions = JSON.parse(process.argv[2] ?? '');
const { kind, peers } = options;
const isRaftNode = kind === 'wal' || kind === 'lmdb';
const server = await (isRaftNode ? startRaftServer(options, kind) : startReplicaServer(options));
void server.stopped.then((reason) => {
  if (reason !== null) throw reason;
});
print({ event: 'ready' });
for await (const line of createInterface({ input: process.stdin })) {
  const { id, op, text } = JSON.parse(line);
  handleRequest(server, op, text).then(
    (value) => print({ id, ok: true, value }),
    (error: unknown) => print({ id, error: String(error) }),
  );
}
await server.close();
process.exit();
