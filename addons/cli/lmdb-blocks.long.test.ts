/** Everything that reads an LMDB log must handle blocks, corrupt or not. */

import { createReadStream } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { endianness } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { unpackTar } from 'modern-tar/fs';
import { beforeEach, describe, expect, it, onTestFinished, type TestContext } from 'vitest';
import { quorateWithInput } from '../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { logOf } from '../../dev/fixtures/runtime.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { ROOT } from '../../dev/root.ts';
import { Configuration, defaultConfig, type FSM, newRaft, silentLogger } from '../../index.ts';
import { IDENTITY, KEY_CURRENT_TERM, writeRecord } from '../../raft/ports/stable.ts';
import { newFileSnapshotStoreWithLogger } from '../../snapshot/index.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { newInmemTransport } from '../../transport/index.ts';
import { selectFromDirectory } from './log/select-entries.ts';
import { verify } from './verify.ts';

const ENTRY_BYTES = 100;
const FAST = { heartbeatTimeout: 100, electionTimeout: 100, leaderLeaseTimeout: 100 };
let root = '';
let data = '';

beforeEach(async () => {
  root = await temporaryDirectory(onTestFinished);
  data = join(root, 'a');
});

const dataFile = () => join(data, 'raft', 'data.mdb');
const quorate = (...args: string[]) => quorateWithInput([], ...args);
const indexes = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

interface Scenario {
  /** The index of a snapshot of term 1. */
  readonly snapshot: number;
  /** An entry whose block is corrupted. */
  readonly corrupt?: number;
  /** The term of the last block. The other blocks have term 1. */
  readonly lastTerm?: number;
  readonly commitIndex?: number;
  /** The log is compacted up to this index. */
  readonly compacted?: number;
}

/** Writes the data directory of server "a": entries 1 to 40, in four blocks of ten. */
async function write(scenario: Scenario, servers = [{ id: 'a', address: 'a' }]) {
  const { snapshot, corrupt, lastTerm = 1, commitIndex = 0, compacted } = scenario;
  const store = await newLMDBStore({ path: join(data, 'raft') });
  await store.setUint64(KEY_CURRENT_TERM, lastTerm);
  await writeRecord(store, IDENTITY, { ...IDENTITY.initial, serverID: 'a' });
  for (const last of [10, 20, 30, 40]) {
    const term = last === 40 ? lastTerm : 1;
    store.stageCommitIndex(Math.min(commitIndex, last));
    await store.storeLogs(indexes(last - 9, last).map((index) => logOf(index, term, ENTRY_BYTES)));
  }
  if (compacted !== undefined) await store.deleteRange(1, compacted);
  await store.close();

  const snapshots = await newFileSnapshotStoreWithLogger(data, 2, silentLogger);
  const members = new Configuration(servers);
  const sink = await snapshots.create(1, snapshot, 1, members, 1, newInmemTransport('a')[1]);
  await sink.write(Uint8Array.from(indexes(1, snapshot)));
  await sink.close();

  if (corrupt === undefined) return;
  const bytes = await readFile(dataFile());
  const needle = new Uint8Array(ENTRY_BYTES).fill(corrupt);
  expect(bytes.includes(Buffer.from(needle))).toBe(true);
  // Stale pages may hold further copies.
  for (let at = bytes.indexOf(needle); at >= 0; at = bytes.indexOf(needle)) bytes[at + 50] = 0xff;
  await writeFile(dataFile(), bytes);
}

/** Starts a node whose state is the first byte of each command. */
async function start(id: string) {
  const store = await newLMDBStore({ path: join(root, id, 'raft') });
  onTestFinished(() => store.close());
  const snapshots = await newFileSnapshotStoreWithLogger(join(root, id), 2, silentLogger);
  const applied: number[] = [];
  const fsm: FSM = {
    apply: (log) => applied.push(log.data?.[0] ?? 0),
    snapshot() {
      const state = Uint8Array.from(applied);
      return {
        async persist(sink) {
          await sink.write(state);
          await sink.close();
        },
        release() {},
      };
    },
    async restore(reader) {
      applied.length = 0;
      for await (const chunk of reader) applied.push(...chunk);
    },
  };
  const [, transport] = newInmemTransport(id);
  const config = { ...defaultConfig(), ...FAST, localID: id, logger: silentLogger };
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  onTestFinished(() => raft.shutdown({ transferLeadership: false }));
  return { raft, applied, transport, snapshots };
}

async function startLeader() {
  const node = await start('a');
  await waitFor('a leader', () => node.raft.leader() !== '' || node.raft.fatal !== null);
  await node.raft.barrier(GENEROUS_MS);
  return node;
}

async function readEntries() {
  const errors: string[] = [];
  const page = await selectFromDirectory(data, { from: 1, count: 99 }, (text) => errors.push(text));
  return { found: page.entries.map(({ index }) => index), errors };
}

describe('a corrupt block', () => {
  it.each<Scenario>([
    { corrupt: 5, snapshot: 25 },
    { corrupt: 15, snapshot: 25 },
    { corrupt: 5, snapshot: 10 },
    { corrupt: 15, snapshot: 20, compacted: 13 },
    { corrupt: 25, snapshot: 30, lastTerm: 2, commitIndex: 30 },
    { corrupt: 35, snapshot: 40 },
  ])('does not prevent startup if the snapshot covers all of it: %o', async (scenario) => {
    await write(scenario);
    const { isGood, mayStart, lines } = await verify(data);
    expect([isGood, mayStart], lines.join('\n')).toEqual([false, true]);
    expect((await startLeader()).applied).toEqual(indexes(1, 40));
  });

  it.each<Scenario & { readonly range: string }>([
    { corrupt: 2, snapshot: 5, range: '1 to 10' },
    { corrupt: 12, snapshot: 15, range: '11 to 20' },
    { corrupt: 32, snapshot: 35, range: '31 to 40' },
    { corrupt: 35, snapshot: 30, range: '31 to 40' },
    // Nothing shows that the last block continues the snapshot.
    { corrupt: 25, snapshot: 30, lastTerm: 2, commitIndex: 29, range: '21 to 30' },
  ])('prevents startup if the node needs part of it: %o', async ({ range, ...scenario }) => {
    await write(scenario);
    const { mayStart, lines } = await verify(data);
    expect(mayStart).toBe(false);
    expect(lines[0]).toMatch(/^log: 40 entries, 1 to 40;/);
    expect(lines.slice(2)).toEqual([
      expect.stringContaining(`data.mdb, indexes ${range}: `),
      expect.stringMatching(/^do: Do not start/),
      expect.stringMatching(/^do: If this is the only voter/),
      expect.stringMatching(/^do: If the other intact voters are not a majority/),
      expect.stringMatching(/^do: Otherwise.*#reset-a-server/),
      expect.stringContaining('new ID'),
    ]);
    await expect(start('a')).rejects.toMatchObject({
      code: 'ERR_STORE_CORRUPT',
      message: expect.stringContaining(range),
    });
  });

  it('is replaced by the snapshot when the leader replicates its log', async () => {
    await write({ corrupt: 15, snapshot: 25 });
    const [a, b] = [await startLeader(), await start('b')];
    a.transport.connect('b', b.transport);
    b.transport.connect('a', a.transport);
    await a.raft.addNonvoter('b', 'b', 0, GENEROUS_MS);
    await waitFor('the commands', () => b.applied.length === 40 || a.raft.fatal !== null);
    expect(b.applied).toEqual(indexes(1, 40));
    expect(await b.snapshots.list()).toMatchObject([{ index: 25 }]);
  });

  it('is reported once by quorate log, which lists the other blocks', async () => {
    await write({ corrupt: 15, snapshot: 5 });
    expect(await readEntries()).toEqual({
      found: [...indexes(1, 10), ...indexes(21, 40)],
      errors: [expect.stringContaining('11 to 20')],
    });
  });

  it.each([
    { snapshot: 20, code: 0, text: 'last entry 40 of term 1' },
    { snapshot: 15, code: 1, text: 'indexes 11 to 20' },
  ])(
    'allows quorate recover only if the snapshot covers it: %o',
    async ({ snapshot, code, text }) => {
      const servers = [];
      for (const id of ['a', 'b', 'c']) servers.push({ id, address: await freeAddress() });
      await write({ corrupt: 12, snapshot }, servers);
      for (const flag of ['--dry-run', '--yes']) {
        const result = await quorate('recover', data, flag);
        expect([result.code, result.out + result.err]).toEqual([
          code,
          expect.stringContaining(text),
        ]);
      }
    },
  );

  it('does not prevent quorate backup', async () => {
    await write({ corrupt: 12, snapshot: 15 });
    const { code, out } = await quorate('backup', data, join(root, 'backup.tar.gz'));
    expect([code, out]).toEqual([0, expect.stringContaining('up to entry 15')]);
  });
});

it('omits the compacted part of a block', async () => {
  await write({ snapshot: 25, compacted: 13 });
  const { isGood, lines } = await verify(data);
  expect([isGood, lines[0]]).toEqual([true, 'log: 27 entries, 14 to 40; current term 1']);
  expect(await readEntries()).toEqual({ found: indexes(14, 40), errors: [] });
});

async function unpack({ skip }: TestContext, archive: string): Promise<void> {
  skip(endianness() !== 'LE', 'needs a little-endian machine');
  await pipeline(createReadStream(join(ROOT, archive)), createGunzip(), unpackTar(data));
}

// The fixture is the result of `write({ snapshot: 25, compacted: 13 })`. Never rewrite it.
it('starts on a directory recorded in the block format', async (context) => {
  await unpack(context, 'dev/release/directories/quorate-lmdb-3.tar.gz');
  expect(await readEntries()).toEqual({ found: indexes(14, 40), errors: [] });
  expect((await startLeader()).applied).toEqual(indexes(1, 40));
});
