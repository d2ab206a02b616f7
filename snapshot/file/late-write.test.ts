import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { defaultConfig, type FSM, newRaft, silentLogger } from '../../index.ts';
import { utf8, utf8ToString } from '../../internal/bytes.ts';
import { newInmemStore } from '../../store/index.ts';
import { newInmemTransport } from '../../transport/index.ts';
import { newFileSnapshotStore } from '../index.ts';

/** A sole voter whose `persist` awaits its header, and leaves the rest to `writeRest`. */
async function newServer(retain: number) {
  const directory = await temporaryDirectory(onTestFinished);
  const store = newInmemStore();
  let rows: string[] = [];
  const hooks = {
    writeRest: async (): Promise<unknown> => 0,
    beforeReturn(): unknown {
      return null;
    },
  };
  const fsm: FSM = {
    apply: ({ data }) => rows.push(utf8ToString(data)),
    snapshot: () => ({
      async persist(sink) {
        await sink.write(utf8('header\n'));
        hooks.writeRest = () => sink.write(utf8(rows.join('\n')));
        await hooks.beforeReturn();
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
    const snaps = await newFileSnapshotStore(directory, retain);
    const options = { ...config, localID: 'a', logger: silentLogger };
    const raft = await newRaft(options, fsm, store, store, snaps, newInmemTransport('a')[1]);
    onTestFinished(() => raft.shutdown());
    await raft.bootstrapCluster({ servers: [{ id: 'a', address: 'a' }] }).error();
    await expect.poll(() => raft.barrier().error()).toBeNull();
    return { raft, snaps };
  }
  return { directory, hooks, start, store, rows: () => rows };
}

async function setUp() {
  const { directory, hooks, start, store, rows } = await newServer(2);
  const { raft, snaps } = await start();
  for (const row of ['x', 'y', 'z']) await raft.apply(utf8(row));
  await raft.snapshot();
  const [{ id } = { id: '' }] = await snaps.list();
  await expect(hooks.writeRest()).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_CLOSED' });
  await expect
    .poll(async () => (await readdir(join(directory, 'snapshots', id))).sort())
    .toEqual(['meta.json.partial', 'state.bin']);
  await raft.shutdown();
  return { start, store, rows };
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

it('does not replace the only retained snapshot with one that gets a late write', async () => {
  const { hooks, start, rows } = await newServer(1);
  hooks.beforeReturn = () => hooks.writeRest();
  const first = await start();
  await first.raft.apply(utf8('x'));
  await first.raft.snapshot();
  await first.raft.snapshot();
  await first.raft.shutdown();

  let late: Promise<unknown> | undefined;
  hooks.beforeReturn = () => {
    late = setTimeout(900).then(hooks.writeRest).catch(String);
  };
  const { raft } = await start();
  await raft.apply(utf8('y'));
  expect(await raft.snapshot().error()).not.toBeNull();
  await late;
  await raft.shutdown();
  await start();
  expect(rows()).toEqual(['x', 'y']);
});
