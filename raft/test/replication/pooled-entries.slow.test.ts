import { describe, expect, it, type TestContext, vi } from 'vitest';
import { TestCA } from '../../../dev/fixtures/certificates.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import {
  AppendEntriesRequest,
  Configuration,
  defaultConfig,
  encodeConfiguration,
  type Log,
  type LogStore,
  LogType,
  newLog,
  newRaft,
  RaftState,
  ServerSuffrage,
  silentLogger,
} from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newLogCache } from '../../../store/index.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import {
  NetworkTransport,
  newTCPStreamLayer,
  newTLSStreamLayer,
} from '../../../transport/index.ts';
import { BoundedPipeline } from '../../../transport/network/pipeline.ts';
import { PooledLog } from '../../ports/pooled-log.ts';

/** Small, medium and own blocks. */
const SIZES = [8, 100, 1024, 3000, 8192, 20_000];

/** A command's first bytes determine all the others. */
function commandOf(serial: number): Buffer {
  const command = Buffer.alloc(SIZES[serial % SIZES.length] ?? 0, `${serial},`);
  command.writeUInt32BE(serial);
  return command;
}

/** Returns the serial number of an intact command, and otherwise -1. */
function serialOf(data: Uint8Array | null): number {
  const serial = Buffer.from(data ?? []).readUInt32BE();
  return data !== null && commandOf(serial).equals(data) ? serial : -1;
}

const range = (first: number, count: number) =>
  Array.from({ length: count }, (_, at) => first + at);

type Store = Awaited<ReturnType<typeof newWALStore | typeof newLMDBStore>>;

/** Creates the library's own transport over an object that only forwards to its stream layer. */
const withCustomLayer = new Proxy(NetworkTransport, {
  construct: (_, [{ stream, ...config }]) => {
    const methods = ['accept', 'addr', 'close', 'dial'].map((name) => [
      name,
      stream[name].bind(stream),
    ]);
    return new NetworkTransport({ ...config, stream: Object.fromEntries(methods) });
  },
});

/** What a user does to a server's parts. */
interface Changes {
  readonly wrap?: (store: Store) => LogStore;
  readonly Transport?: typeof NetworkTransport;
}

/** Starts servers whose FSMs keep every command. Nobody can dial an address in `down`. */
async function setUp(context: TestContext, [storeName, kind]: readonly string[]) {
  const member = kind === 'TLS' ? await (await TestCA.create('ours')).member() : null;
  const release = vi.spyOn(PooledLog.prototype, 'release');
  context.onTestFinished(() => void vi.restoreAllMocks());
  const down = new Set<string>();

  async function openTransport(Transport = NetworkTransport) {
    const stream = await (member === null
      ? newTCPStreamLayer('127.0.0.1:0', null)
      : newTLSStreamLayer('127.0.0.1:0', null, member));
    const dial = stream.dial.bind(stream);
    stream.dial = (address, ...rest) =>
      down.has(address) ? Promise.reject(new Error('down')) : dial(address, ...rest);
    const transport = new Transport({ stream, maxPool: 1, timeout: 60_000, logger: silentLogger });
    context.onTestFinished(() => transport.close());
    return transport;
  }

  async function start(id: string, changes: Changes = {}, timeoutMs = 600_000) {
    const path = await temporaryDirectory(context.onTestFinished);
    const store = await (storeName === 'WAL' ? newWALStore(path) : newLMDBStore(path));
    context.onTestFinished(() => store.close());
    const transport = await openTransport(changes.Transport);
    const kept: (Uint8Array | null)[] = [];
    const fsm = {
      apply: ({ data }: Log) => void kept.push(data),
      snapshot: () => ({ persist() {}, release() {} }),
      restore() {},
    };
    const timeouts = { heartbeatTimeout: timeoutMs, electionTimeout: timeoutMs };
    const own = { leaderLeaseTimeout: 50, localID: id, logger: silentLogger };
    const config = { ...defaultConfig(), ...timeouts, ...own };
    const logs = changes.wrap?.(store) ?? store;
    const raft = await newRaft(config, fsm, logs, store, newInmemSnapshotStore(), transport);
    context.onTestFinished(async () => void (await raft.shutdown().error()));
    return { id, address: transport.localAddr(), raft, store, transport, kept };
  }

  /** Only the leader votes, so that a busy machine causes no election. */
  async function startCluster(changes: Changes = {}) {
    const leader = await start('a', changes, 50);
    const { raft } = leader;
    await raft.bootstrapCluster({ servers: [{ id: 'a', address: leader.address }] });
    await waitFor('a leader', () => raft.state() === RaftState.Leader);
    const followers = [await start('b', changes), await start('c', changes)] as const;
    for (const { id, address } of followers) await raft.addNonvoter(id, address);
    /** Writes from several callers, each of which reuses its buffer. */
    const write = async (serials: readonly number[]) => {
      const queue = serials.values();
      const caller = async () => {
        for (const serial of queue) {
          const command = commandOf(serial);
          const future = raft.apply(command);
          command.fill(0);
          await future;
        }
      };
      await Promise.all(Array.from({ length: 64 }, caller));
    };
    return { leader, followers, servers: [leader, ...followers], write };
  }

  return { openTransport, start, startCluster, release, down };
}

type Server = Awaited<ReturnType<Awaited<ReturnType<typeof setUp>>['start']>>;

/** Checks the commands that each FSM has kept, and those that each store returns. */
async function expectCommands(servers: readonly Server[], serials: readonly number[]) {
  for (const { kept, store, raft } of servers) {
    await waitFor('the commands', () => kept.length >= serials.length || raft.fatal !== null);
    expect(raft.fatal).toBeNull();
    expect(kept.map(serialOf)).toEqual(serials);
    const stored: Log[] = [];
    while (stored.length < store.lastIndex()) {
      const rest = await store.getLogRange(stored.length + 1, store.lastIndex(), 1 << 20);
      stored.push(...rest);
    }
    const commands = stored.filter(({ type }) => type === LogType.LogCommand);
    expect(commands.map(({ data }) => serialOf(data))).toEqual(serials);
  }
}

describe.each([
  ['WAL', 'TCP'],
  ['LMDB', 'TLS'],
])('pooled entries with %s over %s', (...setup) => {
  it('stores, sends and applies the right bytes while blocks are reused', async (context) => {
    const { startCluster, release } = await setUp(context, setup);
    const { servers, write } = await startCluster();
    const serials = range(0, 1200);
    // Waits for the followers, because a server releases only what it has applied.
    for (const end of [600, 1100, 1200]) {
      await write(serials.slice(servers[0]?.kept.length, end));
      await expectCommands(servers, serials.slice(0, end));
    }
    expect(release.mock.calls.length).toBeGreaterThanOrEqual(3 * 1000);
  });

  it('lets an FSM transfer its copy of a large command', async (context) => {
    const { servers, write } = await (await setUp(context, setup)).startCluster();
    await write(range(0, 12));
    await expectCommands(servers, range(0, 12));
    for (const data of servers.flatMap(({ kept }) => kept)) {
      if (data === null || data.length <= 1024) continue;
      const { length } = data;
      const moved = structuredClone(data, { transfer: [Object(data.buffer)] });
      expect([moved.buffer.byteLength, serialOf(moved) >= 0]).toEqual([length, true]);
    }
  });

  it('releases what a follower that is down needs, and sends it from the store', async (context) => {
    const { startCluster, release, down } = await setUp(context, setup);
    const { leader, followers, servers, write } = await startCluster();
    await write([0]);
    await expectCommands(servers, [0]);
    for (const { address, transport } of followers) {
      down.add(address);
      transport.dropIncoming();
    }
    // More than the leader keeps in memory.
    const serials = [0, ...range(1, 9000).map((at) => at * SIZES.length)];
    await write(serials.slice(1));
    await leader.raft.barrier();
    expect(release.mock.calls.length).toBeGreaterThan(500);
    down.clear();
    await expectCommands(servers, serials);
  });

  it('keeps the neighbors of a canceled write intact', async (context) => {
    const { leader, servers, write } = await (await setUp(context, setup)).startCluster();
    const canceled = new AbortController();
    const futures = range(0, 300).map((serial) =>
      leader.raft.apply(commandOf(serial), serial % 5 === 0 ? { signal: canceled.signal } : 0),
    );
    canceled.abort();
    await Promise.allSettled(futures);
    await write(range(300, 300));
    const serials = range(0, 600).filter((serial) => serial >= 300 || serial % 5 !== 0);
    await expectCommands(servers, serials);
  });

  it('replaces a truncated tail that shares its blocks with kept entries', async (context) => {
    const { start, openTransport, release } = await setUp(context, setup);
    const [follower, transport] = [await start('b'), await openTransport()];
    const address = transport.localAddr();
    const voters = [
      { id: 'a', address, suffrage: ServerSuffrage.Voter },
      { id: 'b', address: follower.address, suffrage: ServerSuffrage.Voter },
    ];
    const data = encodeConfiguration(new Configuration(voters));
    const log: Log[] = [newLog({ index: 1, term: 1, type: LogType.LogConfiguration, data })];
    /** Plays a leader that keeps `keptCount` entries, and appends commands to them. */
    const lead = async (term: number, keptCount: number, serials: number[], commit: number) => {
      log.length = keptCount;
      for (const serial of serials) {
        log.push(newLog({ index: log.length + 1, term, data: commandOf(serial) }));
      }
      const rpcHeader = { protocolVersion: 3, id: utf8('a'), addr: utf8(address) };
      const fields = { rpcHeader, term, entries: [...log], leaderCommitIndex: commit };
      const request = new AppendEntriesRequest(fields);
      expect((await transport.appendEntries('b', follower.address, request)).success).toBe(true);
      await waitFor('the commands', () => follower.kept.length === commit - 1);
    };
    await lead(2, 1, range(0, 100), 21);
    await lead(3, 51, range(1000, 100), 71);
    await lead(4, 101, range(2000, 100), 201);
    await lead(4, 201, [3000], 202);
    const serials = [...range(0, 50), ...range(1000, 50), ...range(2000, 100), 3000];
    await expectCommands([follower], serials);
    expect(release).toHaveBeenCalledTimes(200);
  });

  it.for([
    ['a log cache', { wrap: (store: Store) => newLogCache(512, store) }],
    [
      'a patched store',
      { wrap: (store: Store) => Object.assign(store, { storeLogs: store.storeLogs.bind(store) }) },
    ],
    ['a custom stream layer', { Transport: withCustomLayer }],
    ['a subclass of the transport', { Transport: class extends NetworkTransport {} }],
  ] as const)('pools nothing with %s', async ([, changes], context) => {
    const { startCluster, release } = await setUp(context, setup);
    const { servers, write } = await startCluster(changes);
    await write(range(0, 200));
    await expectCommands(servers, range(0, 200));
    expect(release).not.toHaveBeenCalled();
  });

  it('passes plain entries to methods that are replaced while it runs', async (context) => {
    const { leader, followers, servers, write } = await (
      await setUp(context, setup)
    ).startCluster();
    await write(range(0, 10));
    await expectCommands(servers, range(0, 10));
    const stores = servers.map(({ store }) => vi.spyOn(store, 'storeLogs'));
    const pipeline = vi.spyOn(BoundedPipeline.prototype, 'appendEntries');
    const unpipelined = vi.spyOn(leader.transport, 'appendEntries');
    await write(range(10, 200));
    followers[0].transport.dropIncoming();
    await write(range(210, 200));
    await expectCommands(servers, range(0, 410));
    const seen = [
      ...stores.flatMap(({ mock }) => mock.calls.flatMap(([logs]) => logs)),
      ...pipeline.mock.calls.flatMap(([{ entries }]) => entries ?? []),
      ...unpipelined.mock.calls.flatMap(([, , { entries }]) => entries ?? []),
    ];
    const serials = seen.map((log) => serialOf({ ...log }.data));
    expect(serials.length).toBeGreaterThanOrEqual(5 * 400);
    expect(serials).not.toContain(-1);
  });
});
