import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { defaultConfig, type FSM, newRaft, silentLogger } from '../../index.ts';
import { utf8, utf8ToString } from '../../internal/bytes.ts';
import { newInmemStore } from '../../store/index.ts';
import { newInmemTransport } from '../../transport/index.ts';
import { newFileSnapshotStore } from '../index.ts';

/** A sole voter whose `persist` awaits its header, and leaves the rest to `writeRest`. */
async function setUp() {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-late-write-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const store = newInmemStore();
  let rows: string[] = [];
  let writeRest = async (): Promise<unknown> => 0;
  const fsm: FSM = {
    apply: ({ data }) => rows.push(utf8ToString(data)),
    snapshot: () => ({
      async persist(sink) {
        await sink.write(utf8('header\n'));
        writeRest = () => sink.write(utf8(rows.join('\n')));
      },
      release() {},
    }),
    async restore(reader) {
      rows = (await text(reader)).split('\n').slice(1).filter(Boolean);
    },
  };
  const timing = { heartbeatTimeout: 5, electionTimeout: 5, leaderLeaseTimeout: 5 };
  const config = { ...defaultConfig(), ...timing, diskTimeout: 60_000, trailingLogs: 0 };
  async function start() {
    rows = [];
    const snaps = await newFileSnapshotStore(directory, 2);
    const options = { ...config, localID: 'a', logger: silentLogger };
    const raft = await newRaft(options, fsm, store, store, snaps, newInmemTransport('a')[1]);
    onTestFinished(() => raft.shutdown());
    await raft.bootstrapCluster({ servers: [{ id: 'a', address: 'a' }] }).error();
    await expect.poll(() => raft.barrier().error()).toBeNull();
    return { raft, snaps };
  }

  const { raft, snaps } = await start();
  for (const row of ['x', 'y', 'z']) await raft.apply(utf8(row));
  await raft.snapshot();
  const [{ id } = { id: '' }] = await snaps.list();
  await expect(writeRest()).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_CLOSED' });
  await expect
    .poll(async () => (await readdir(join(directory, 'snapshots', id))).sort())
    .toEqual(['meta.json.partial', 'state.bin']);
  await raft.shutdown();
  return { start, store, rows: () => rows };
}

it('replays the log instead of a stored snapshot that got a late write', async () => {
  const { start, rows } = await setUp();
  await start();
  expect(rows()).toEqual(['x', 'y', 'z']);
});

it('refuses to start from such a snapshot if the log is gone', async () => {
  const { start, store } = await setUp();
  await store.deleteRange(1, 3);
  await expect(start()).rejects.toMatchObject({ code: 'ERR_STATE_CORRUPT' });
});
