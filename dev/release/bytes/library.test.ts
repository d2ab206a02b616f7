import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { IDBFactory, IDBKeyRange } from 'fake-indexeddb';
import { open } from 'lmdb';
import { describe, it, vi } from 'vitest';
import type { ReplicaStore } from '../../../addons/replica/options.ts';
import { bootstrapCluster, Configuration, defaultConfig, newRaft } from '../../../index.ts';
import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import { nodeFileSystem } from '../../../internal/files/node-file-system.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { Timestamp } from '../../../internal/time/timestamp.ts';
import { isBytes } from '../../../internal/type-guards.ts';
import { KNOWN_SERVERS } from '../../../raft/core/identity/known-servers.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import { readRecord } from '../../../raft/ports/stable.ts';
import { FileSnapshotStore } from '../../../snapshot/file/file-snapshot-store.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { STORE_FORMATS } from '../../../store/data-files.ts';
import { newIndexedDBStore } from '../../../store/indexeddb/index.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { LMDBEnvironment } from '../../../store/lmdb/lmdb-environment.ts';
import { openSegments, WALStore } from '../../../store/wal/wal-store.ts';
import { allBytes } from '../../../testing/kit/all-bytes.ts';
import { MemoryFileSystem } from '../../../testing/kit/memory-file-system.ts';
import { newInmemTransport } from '../../../transport/inmem-transport.ts';
import { encodeMessage, Kind } from '../../../transport/message/message.ts';
import { type TypedDurableFSM, type TypedFSM, typed, typedFSM } from '../../../typed.ts';
import { voteRequestFrom } from '../../fixtures/core.ts';
import { hideDefaultLog } from '../../fixtures/hide-log.ts';
import { TabLocks } from '../../fixtures/indexeddb/tab.ts';
import { temporaryDirectory } from '../../fixtures/real-world.ts';
import { MapHarness } from '../../fixtures/replica/map-harness.ts';
import { Receiver } from '../../fixtures/transport/stream.ts';
import { expectRecorded, formatBytes, formatShape } from './recorded.ts';
import { TappedNetwork, TappedStore } from './tapped-replicas.ts';

hideDefaultLog();

const BINARY = { encoding: 'binary', keyEncoding: 'binary' } as const;

/** Covers every value type that a command can contain. */
const VALUE = {
  texts: ['', 'größe'],
  numbers: [0, -1, 300, 1.5, 2 ** 40, -0, 2n ** 60n],
  bytes: Uint8Array.of(0, 255),
  dates: [new Date(1000), new Date(1001), new Date(-1)],
  others: [null, undefined, true],
};

/** Lists the records of a closed LMDB file. Its raw pages differ between machines. */
async function dumpRecords(path: string, databases: readonly string[] = []): Promise<string[]> {
  const root = open<Uint8Array, Uint8Array>({ path, noSubdir: true, ...BINARY });
  const named = databases.map((name) => [name, root.openDB({ name, ...BINARY })] as const);
  const lines: string[] = [];
  for (const [name, database] of [['root', root] as const, ...named]) {
    for (const key of database.getKeys()) {
      const text = formatBytes(Object(key));
      if (databases.some((other) => text.startsWith(other))) continue;
      lines.push(`${name} ${text}: ${formatBytes(database.getBinary(key) ?? new Uint8Array())}`);
    }
  }
  await root.close();
  return lines;
}

function entry(index: number, type: LogType, more: Partial<Log>): Log {
  const appendedAt = new Timestamp(1_700_000_000, 123_456_789, index === 1 ? null : 3600);
  return { index, term: 3, type, data: null, extensions: null, appendedAt, ...more };
}

async function fill(store: Omit<ReplicaStore, 'snapshots'> & Pick<WALStore, 'stageCommitIndex'>) {
  await store.setUint64(utf8('CurrentTerm'), 3);
  await store.set(utf8('LastVoteCand'), utf8('a'));
  await store.storeLogs([entry(1, LogType.LogConfiguration, { data: utf8('members') })]);
  store.stageCommitIndex(1);
  await store.storeLogs([
    entry(2, LogType.LogNoop, {}),
    entry(3, LogType.LogCommand, { data: utf8('data'), extensions: utf8('extensions') }),
    entry(4, LogType.LogBarrier, { data: new Uint8Array() }),
  ]);
  await store.close?.();
}

/** Lists a store's records and the shape of its watermark, whose values depend on LMDB. */
async function dumpStore(path: string) {
  const lines = await dumpRecords(join(path, 'data.mdb'), ['logs', 'stable']);
  const watermark = await readFile(join(path, 'watermark'));
  const fields = formatShape(JSON.parse(utf8ToString(watermark.subarray(5))));
  lines.push(`watermark of ${watermark.length} bytes and version ${watermark[0]}: ${fields}`);
  return { lines, version: /^root format: (.*)/m.exec(lines.join('\n'))?.[1] };
}

/** Applies one command to a new Raft node. Returns the node, the command and the snapshot files. */
async function applyAndSnapshot(
  fsm: TypedFSM<unknown, null, unknown> | TypedDurableFSM<unknown, null, unknown>,
) {
  const network = new TappedNetwork();
  const { clock } = network;
  const random = { next: () => 0.75 };
  const config = { ...defaultConfig(), localID: 'a', clock, random, logger: silentLogger };
  const store = new TappedStore();
  const fileSystem = new MemoryFileSystem();
  const snapshots = await FileSnapshotStore.open('', 1, {
    fileSystem,
    clock,
    logger: silentLogger,
  });
  const [address, transport] = newInmemTransport('a:1', { clock });
  const members = new Configuration([{ id: 'a', address }]);
  await bootstrapCluster(config, store, store, snapshots, transport, members);
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  await network.until(() => raft.leader() !== '');
  await typed(raft, fsm).apply(VALUE, 0);
  await raft.snapshot();
  const id = (await snapshots.list())[0]?.id ?? '';
  const file = await fileSystem.open(`snapshots/${id}/meta.json`);
  const meta = new Uint8Array(await file.size());
  await file.read(meta, 0);
  const state = await allBytes((await snapshots.open(id)).reader);
  const [command = new Uint8Array()] = store.commands;
  return { raft, store, command, state, meta: utf8ToString(meta), open: () => snapshots.open(id) };
}

function awaitRequest<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

function newDurableFSM() {
  let position: string | null = null;
  return typedFSM<unknown, null, unknown>({
    position: () => position,
    applyBatch(commands: readonly unknown[], next: string) {
      position = next;
      return commands.map(() => null);
    },
    sync() {},
    snapshot: () => [],
    async stage() {},
    swap() {},
  });
}

describe('library formats', () => {
  it('writes LMDB store records in the recorded format', async ({ expect, onTestFinished }) => {
    const path = await temporaryDirectory(onTestFinished);
    await fill(await newLMDBStore({ path }));
    const { version, lines } = await dumpStore(path);
    await expectRecorded(expect, 'store', version, lines);
  });

  it('writes WAL store records and frames in the recorded format', async ({
    expect,
    onTestFinished,
  }) => {
    const path = await temporaryDirectory(onTestFinished);
    // Like `newWALStore`, but with a fixed owner ID, because every checksum covers it.
    const database = await LMDBEnvironment.open(path, 'newWALStore');
    const owner = '0123456789abcdef';
    const parts = { files: nodeFileSystem, database, owner, segmentBytes: 1 << 20 };
    await fill(new WALStore(database, await openSegments(parts)));
    const { version, lines } = await dumpStore(path);
    const segment = await readFile(join(path, 'log', `segment-1-${owner}`));
    // The amount of preallocated zero padding is not part of the format.
    const frames = segment.subarray(0, segment.findLastIndex((byte) => byte !== 0) + 1);
    await expectRecorded(expect, 'store', version, [...lines, `segment: ${formatBytes(frames)}`]);
  });

  it('writes IndexedDB records in the recorded format', async ({ expect, onTestFinished }) => {
    const factory = new IDBFactory();
    vi.stubGlobal('indexedDB', factory).stubGlobal('IDBKeyRange', IDBKeyRange);
    vi.stubGlobal('navigator', { locks: new TabLocks() }).stubGlobal('location', { href: 'page:' });
    onTestFinished(() => void vi.unstubAllGlobals());
    const store = await newIndexedDBStore({ name: 'store' });
    const [, transport] = newInmemTransport('a:1');
    const sink = await store.snapshots.create(1, 1, 3, new Configuration(), 0, transport);
    await sink.write(utf8('state'));
    await sink.close();
    await fill(store);
    const database = await awaitRequest(factory.open('store'));
    const lines: string[] = [];
    for (const name of Array.from(database.objectStoreNames)) {
      const table = database.transaction(name).objectStore(name);
      const all = await Promise.all([
        awaitRequest(table.getAllKeys()),
        awaitRequest(table.getAll()),
      ]);
      // The other object stores contain wall-clock times.
      const isFixed = name === 'logs' || name === 'stable';
      const exact = JSON.stringify(all, (_, part) => (isBytes(part) ? formatBytes(part) : part));
      lines.push(`${name}: ${isFixed ? exact : formatShape(all)}`);
    }
    await expectRecorded(expect, 'indexeddb', database.version, lines);
  });

  it('writes durableMap records in the recorded format', async ({ expect, onTestFinished }) => {
    const directory = await temporaryDirectory(onTestFinished);
    const log = new MapHarness(directory);
    await log.machine.open();
    for (const key of [-1.5, 2, 'größe', 'a'.repeat(501)]) await log.apply({ set: [key, 'value'] });
    await log.apply({ set: ['ends', [1]], ttl: 60_000 });
    await log.machine.close();
    const lines = await dumpRecords(join(directory, 'map-1.mdb'));
    await expectRecorded(expect, 'map', /"format":"(.*?)"/.exec(lines.join())?.[1], lines);
  });

  it('writes typed commands, snapshots, meta.json and restore keys in the recorded formats', async ({
    expect,
  }) => {
    const machine = {
      apply: () => null,
      snapshot: () => [VALUE, 7],
      async restore(items: AsyncIterable<unknown>) {
        for await (const _ of items);
      },
    };
    const node = await applyAndSnapshot(typedFSM<unknown, null, unknown>(machine));
    const { raft, store, command, state, meta } = node;
    const opened = await node.open();
    await raft.restore(opened.meta, opened.reader);
    await raft.shutdown();
    const keys = new Set(
      store.keys.map(([name, value]) => `${name}: ${formatBytes(value)}`).sort(),
    );
    await expectRecorded(expect, 'stable-keys', STORE_FORMATS.newLMDBStore, keys);
    await expectRecorded(expect, 'typed', state[0], [formatBytes(command), formatBytes(state)]);
    await expectRecorded(expect, 'snapshot-meta', JSON.parse(meta).Version, [
      formatBytes(utf8(meta)),
    ]);
  });

  it('writes and reads the stored guard of serveCluster in the recorded format', async ({
    expect,
  }) => {
    const { raft, store } = await applyAndSnapshot(newDurableFSM());
    raft.access.moves.guard();
    await raft.barrier();
    await raft.shutdown();
    const line = `${KNOWN_SERVERS.name}: ${formatBytes(await store.get(KNOWN_SERVERS.key))}`;
    await expectRecorded(expect, 'stable-guard', STORE_FORMATS.newLMDBStore, [line]);
    expect(await readRecord(store, KNOWN_SERVERS)).toMatchObject({ guardsMoves: true });
  });

  it('writes and reads the unlisted senders in the recorded format', async ({ expect }) => {
    const clock = new TappedNetwork().clock;
    const config = { ...defaultConfig(), localID: 'a', clock, logger: silentLogger };
    const [store, snapshots] = [new TappedStore(), newInmemSnapshotStore()];
    const [address, transport] = newInmemTransport('a:1', { clock });
    const [, sender] = newInmemTransport('d:1', { clock });
    sender.connect(address, transport);
    const members = new Configuration([
      { id: 'a', address },
      { id: 'b', address: 'b:1' },
    ]);
    await bootstrapCluster(config, store, store, snapshots, transport, members);
    const raft = await newRaft(config, newDurableFSM(), store, store, snapshots, transport);
    await sender.requestVote('a', address, voteRequestFrom('d', { term: 2, lastLogTerm: 2 }));
    await raft.shutdown();
    const line = `${KNOWN_SERVERS.name}: ${formatBytes(await store.get(KNOWN_SERVERS.key))}`;
    await expectRecorded(expect, 'stable-unlisted', STORE_FORMATS.newLMDBStore, [line]);
    const unlisted = [{ id: 'd', address: 'd:1' }];
    expect(await readRecord(store, KNOWN_SERVERS)).toMatchObject({ unlisted });
  });

  it('writes and reads the tagged values of typed snapshots in the recorded format', async ({
    expect,
  }) => {
    const items: unknown[] = [
      Buffer.from('hi'),
      [new Timestamp(5, 6_999_999, -3600), new Timestamp(1_700_000_000, 1)],
      { '\ufeffkey': 'half \ud83d' },
      new Date(Number.NaN),
      [2n ** 64n, -(2n ** 70n)],
    ];
    const restored: unknown[] = [];
    const fsm = typedFSM<unknown, null, unknown>({
      apply: () => null,
      snapshot: () => items,
      async restore(all) {
        for await (const item of all) restored.push(item);
      },
    });
    const { raft, state, open } = await applyAndSnapshot(fsm);
    await fsm.restore((await open()).reader);
    await raft.shutdown();
    await expectRecorded(expect, 'typed-tags', state[0], [formatBytes(state)]);
    expect(restored).toStrictEqual(items);
  });

  it('writes and reads a Buffer in a command and a map value in the recorded format', async ({
    expect,
  }) => {
    const value = [Buffer.from('hi'), utf8('hi')];
    const fsm = typedFSM({
      apply: (command: unknown) => command,
      snapshot: () => [],
      restore() {},
    });
    const data = fsm.encode({ set: ['key', value] });
    const harness = new MapHarness();
    harness.applyBytes(data);
    const [, page] = harness.machine.snapshot() as Iterable<{ values: Uint8Array }>;
    const lines = [data, page?.values ?? new Uint8Array()].map(formatBytes);
    await expectRecorded(expect, 'typed-buffers', 1, lines);
    expect(harness.map.get('key')).toStrictEqual(value);
  });

  it('writes and reads the shared objects of typed snapshots in the recorded format', async ({
    expect,
  }) => {
    const parts = [new Date(5), Buffer.from('hi'), Object.freeze([]), { list: [] }];
    const item: unknown[] = [[...parts], [...parts]];
    item.push(item);
    const restored: unknown[] = [];
    const fsm = typedFSM<unknown, null, unknown>({
      apply: () => null,
      sharedObjects: 'keep',
      snapshot: () => [item],
      async restore(all) {
        for await (const one of all) restored.push(one);
      },
    });
    const { raft, state, open } = await applyAndSnapshot(fsm);
    await fsm.restore((await open()).reader);
    await raft.shutdown();
    await expectRecorded(expect, 'typed-references', state[0], [formatBytes(state)]);
    expect(restored).toStrictEqual([item]);
    const [first, second, self] = Object(restored[0]);
    expect(parts.map((_, at) => first[at] === second[at])).toEqual([true, true, false, true]);
    expect(self).toBe(restored[0]);
  });

  it('writes frozen objects and the dates that items share as recorded', async ({ expect }) => {
    const [date, guest] = [new Date(1000), Object.freeze({ roles: Object.freeze(['read']) })];
    const items: unknown[] = [
      [guest, guest],
      [date],
      'plain',
      [guest.roles.length, new Date(1000), date],
    ];
    const both = Object.freeze([date]);
    items.push([both, both]);
    const restored: unknown[] = [];
    const fsm = typedFSM<unknown, null, unknown>({
      apply: () => null,
      sharedObjects: 'keep',
      snapshot: () => items,
      async restore(all) {
        for await (const one of all) restored.push(one);
      },
    });
    const { raft, state, open } = await applyAndSnapshot(fsm);
    await fsm.restore((await open()).reader);
    await raft.shutdown();
    await expectRecorded(expect, 'typed-notes', state[0], [formatBytes(state)]);
    expect(restored).toStrictEqual(items);
    const [[constant], [first], , [, other, second], [list]] = Object(restored);
    expect([constant, constant.roles, list].map(Object.isFrozen)).toEqual([true, true, true]);
    expect([other, second, list[0]].map((one) => one === first)).toEqual([false, true, true]);
  });

  it('writes checkpoints in the recorded format', async ({ expect }) => {
    const { raft, state } = await applyAndSnapshot(newDurableFSM());
    await raft.shutdown();
    const text = formatBytes(state);
    await expectRecorded(expect, 'checkpoint', /checkpoint (\d+)/.exec(text)?.[1], [text]);
  });

  it('sends MessageStreamLayer messages in the recorded format', async ({ expect }) => {
    const network = new TappedNetwork();
    const a = network.open('a');
    const b = network.open('b');
    await network.time.sleep(10);
    const [near, far] = await Promise.all([a.dial('b', 1000), b.accept()]);
    for (const stream of [near, far]) new Receiver(stream);
    near.write(utf8('data'));
    for (const step of [() => near.end(), () => far.end(), () => a.close(), () => b.close()]) {
      await network.time.sleep(10);
      await step();
    }
    // Endpoint IDs are random, so replace them with sequence numbers.
    const endpointIDs = [...new Set([0, ...network.messages.map(({ from }) => from)])];
    const all = network.messages.map(({ from, to, payload, ...header }) => {
      const numbers = { from: endpointIDs.indexOf(from), to: endpointIDs.indexOf(to) };
      return new Uint8Array(encodeMessage({ ...header, ...numbers }, [payload]));
    });
    await expectRecorded(expect, 'messages', all[0]?.[0], [
      JSON.stringify(Kind),
      ...all.map(formatBytes),
    ]);
  });
});
