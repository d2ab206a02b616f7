import { describe, expect, it, type TestContext, vi } from 'vitest';
import { TestCA } from '../../../dev/fixtures/certificates.ts';
import { recordFreedSizes } from '../../../dev/fixtures/freed-buffers.ts';
import { needs } from '../../../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import {
  defaultConfig,
  type FSM,
  type Log,
  type LogStore,
  newRaft,
  RaftState,
  silentLogger,
} from '../../../index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore, newLogCache } from '../../../store/index.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import {
  newNetworkTransportWithConfig,
  newTCPStreamLayer,
  newTLSStreamLayer,
  SocketConnection,
} from '../../../transport/index.ts';

const COMMAND_BYTES = 20_000;
/** Enough for several requests. */
const COMMANDS = Array.from({ length: 260 }, (_, at) => Buffer.alloc(COMMAND_BYTES, at));
const PLACES = [
  'store',
  'store class',
  'store subclass',
  'log cache',
  'memory store',
  'pipeline',
  'connection',
  'connection class',
] as const;
type Place = (typeof PLACES)[number] | 'nowhere';

/**
 * Lets two servers catch up, one after the other, and then sends both the same new commands. User
 * code sees the entries in `place`. Returns what it has seen, and how many sent chunks were freed.
 */
async function catchUp(context: TestContext, [storeName, kind]: readonly string[], place: Place) {
  const member = kind === 'TLS' ? await (await TestCA.create('ours')).member() : null;
  const freedSizes = recordFreedSizes(context);
  context.onTestFinished(() => void vi.restoreAllMocks());
  if (place === 'connection class') vi.spyOn(SocketConnection.prototype, 'write');
  const seen: Uint8Array[] = [];
  const keep = (bytes: Uint8Array | null): void => {
    if (bytes?.length === COMMAND_BYTES) seen.push(bytes);
  };
  const keepAll = (logs: readonly Log[] | null): void => {
    for (const { data } of logs ?? []) keep(data);
  };

  async function openLogs(): Promise<LogStore> {
    if (place === 'memory store') return newInmemStore();
    const path = await temporaryDirectory(context.onTestFinished);
    const store = await (storeName === 'WAL' ? newWALStore(path) : newLMDBStore(path));
    context.onTestFinished(() => store.close());
    const read = store.getLogRange.bind(store);
    const getLogRange = async (first: number, last: number, maxBytes: number) => {
      const logs = await read(first, last, maxBytes);
      keepAll(logs);
      return logs;
    };
    const prototype = Object.getPrototypeOf(store);
    if (place === 'store') Object.assign(store, { getLogRange });
    if (place === 'store class')
      vi.spyOn(prototype, 'getLogRange').mockImplementation(Object(getLogRange));
    if (place === 'store subclass') {
      Object.setPrototypeOf(store, Object.assign(Object.create(prototype), { getLogRange }));
    }
    return place === 'log cache' ? newLogCache(512, store) : store;
  }

  async function openTransport() {
    const stream = await (member === null
      ? newTCPStreamLayer('127.0.0.1:0', null)
      : newTLSStreamLayer('127.0.0.1:0', null, member));
    const dial = stream.dial.bind(stream);
    stream.dial = async (...args) => {
      const connection = await dial(...args);
      const write = connection.write.bind(connection);
      if (place !== 'connection') return connection;
      connection.write = (chunk) => {
        keep(chunk);
        return write(chunk);
      };
      return connection;
    };
    const config = { stream, maxPool: 1, timeout: 60_000, logger: silentLogger };
    const transport = newNetworkTransportWithConfig(config);
    const open = transport.appendEntriesPipeline.bind(transport);
    transport.appendEntriesPipeline = async (id, target) => {
      const pipeline = await open(id, target);
      const append = pipeline.appendEntries.bind(pipeline);
      if (place !== 'pipeline') return pipeline;
      pipeline.appendEntries = (request) => {
        keepAll(request.entries);
        return append(request);
      };
      return pipeline;
    };
    return transport;
  }

  async function start(localID: string, logs: LogStore) {
    const applied: Uint8Array[] = [];
    const fsm: FSM = {
      apply: ({ data }) => void applied.push(data ?? new Uint8Array()),
      snapshot: () => ({ persist() {}, release() {} }),
      restore() {},
    };
    const transport = await openTransport();
    const timeouts = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };
    const config = { ...defaultConfig(), ...timeouts, localID, logger: silentLogger };
    const snapshots = newInmemSnapshotStore();
    const raft = await newRaft(config, fsm, logs, newInmemStore(), snapshots, transport);
    context.onTestFinished(async () => void (await raft.shutdown().error()));
    return { raft, id: localID, address: transport.localAddr(), applied };
  }

  const leader = await start('a', await openLogs());
  const { raft } = leader;
  const applyAll = () => Promise.all(COMMANDS.map((command) => raft.apply(command)));
  await raft.bootstrapCluster({ servers: [{ id: 'a', address: leader.address }] });
  await waitFor('a leader', () => raft.state() === RaftState.Leader);
  await applyAll();
  // The next append drops the commands from memory.
  await raft.barrier();
  const joiners = [await start('b', newInmemStore()), await start('c', newInmemStore())];
  for (const { id, address, applied } of joiners) {
    await raft.addNonvoter(id, address);
    await waitFor('the commands', () => applied.length === COMMANDS.length);
  }
  await applyAll();
  const expected = Buffer.concat([...COMMANDS, ...COMMANDS]);
  for (const { applied } of [leader, ...joiners]) {
    await waitFor('the commands', () => applied.length === 2 * COMMANDS.length);
    expect(Buffer.concat(applied).equals(expected)).toBe(true);
  }
  const freed = freedSizes.filter((size) => size === COMMAND_BYTES);
  return { seen, freedCount: freed.length };
}

describe.each([
  ['WAL', 'TCP'],
  ['LMDB', 'TLS'],
])('a catch-up from %s over %s', (...setup) => {
  it.for(PLACES)('frees no entry that user code can see: %s', async (place, context) => {
    const { seen, freedCount } = await catchUp(context, setup, place);
    expect(freedCount).toBe(0);
    expect(seen.filter(({ length }) => length !== COMMAND_BYTES)).toHaveLength(0);
  });

  it('frees the entries that pass only through the library', async (context) => {
    needs(context, 'ArrayBuffer transfer');
    const { freedCount } = await catchUp(context, setup, 'nowhere');
    expect(freedCount).toBeGreaterThan(0);
  });
});
