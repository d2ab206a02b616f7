import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import {
  AdminCluster,
  INITIAL_VOTERS,
  type Name,
  quorate,
} from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import { SimulatedDatabase } from '../../../dev/sim/durable/simulated-database.ts';
import { Configuration, defaultConfig, newRaft, silentLogger } from '../../../index.ts';
import { newFileSnapshotStore } from '../../../snapshot/index.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newTCPTransport } from '../../../transport/index.ts';
import { typedFSM } from '../../../typed.ts';
import { serveAdmin } from '../../admin/index.ts';
import { END_STREAM, OPEN_BACKUP } from '../../admin/requests/backup.ts';
import { Connection } from '../connection.ts';
import { withStream } from './download.ts';

const FAST = { heartbeatTimeout: 500, electionTimeout: 500, leaderLeaseTimeout: 500 };

let directory = '';
let file = '';
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
  file = join(directory, 'backup');
});

function listInMemory() {
  let list: string[] = [];
  const fsm = typedFSM<string, number, string>({
    apply: (command) => list.push(command),
    snapshot: () => [...list],
    async restore(items) {
      list = await Array.fromAsync(items);
    },
  });
  return { fsm, items: (): readonly string[] => list };
}

/** Starts three Raft nodes that replicate a list, stored in a database or in memory. */
async function listCluster(place: 'disk' | 'memory') {
  const newDatabase = () => new SimulatedDatabase();
  const databases = { a: newDatabase(), b: newDatabase(), c: newDatabase(), d: newDatabase() };
  const onDisk = (id: Name) => ({
    fsm: typedFSM(databases[id].machine()),
    items: () => databases[id].items,
  });
  const cluster = await AdminCluster.of(async (id, { addresses, directories }) => {
    const store = await newLMDBStore({ path: join(directories[id], 'raft') });
    const snapshots = await newFileSnapshotStore(directories[id], 2);
    const transport = await newTCPTransport(addresses[id], null, 3, GENEROUS_MS);
    const config = { ...defaultConfig(), ...FAST, localID: id, logger: silentLogger };
    const { fsm, items } = place === 'disk' ? onDisk(id) : listInMemory();
    const raft = await newRaft(config, fsm, store, store, snapshots, transport);
    serveAdmin(raft);
    const stop = () => raft.shutdown({ transferLeadership: false }).then(() => store.close());
    return { raft, fsm, items, stop };
  });
  const servers = INITIAL_VOTERS.map((id) => ({ id, address: cluster.addresses[id] }));
  await cluster.server('a').raft.bootstrapCluster(new Configuration(servers));
  const write = async (...commands: string[]): Promise<void> => {
    const { raft, fsm } = cluster.server(await cluster.leader());
    for (const command of commands) await raft.apply(fsm.encode(command));
  };
  await cluster.leader();
  return { cluster, databases, write };
}

type ListCluster = Awaited<ReturnType<typeof listCluster>>;

it('restores a backup of on-disk state machines into in-memory ones, and vice versa', async () => {
  const [disk, memory] = await Promise.all([listCluster('disk'), listCluster('memory')]);
  const save = async ({ cluster }: ListCluster, name: string) => {
    const saved = await quorate('backup', cluster.addresses.b, file + name);
    expect(saved).toMatchObject({ code: 0 });
    return { path: file + name, from: cluster.server('b').raft.clusterID() };
  };
  const restore = async (into: ListCluster, { path, from }: { path: string; from: string }) => {
    const flags = ['-y', '--from-cluster', from, '--save-to', `${path}.before`];
    const restored = await quorate('restore', path, into.cluster.addresses.a, ...flags);
    expect(restored).toMatchObject({ code: 0 });
    await into.write('next');
    const lists = () => INITIAL_VOTERS.map((id) => into.cluster.server(id).items());
    await waitFor('the write', async () => lists().every((list) => list.at(-1) === 'next'));
    return lists();
  };
  const many = (name: string, length: number) => Array.from({ length }, (_, at) => name + at);
  const everywhere = (...items: string[]) => INITIAL_VOTERS.map(() => [...items, 'next']);
  await Promise.all([disk.write('d'), memory.write('m')]);
  const earlyDiskBackup = await save(disk, '1');
  const earlyMemoryBackup = await save(memory, '2');
  expect((await quorate('inspect', earlyDiskBackup.path)).out).toMatch(/\(Raft node\) +1 /);

  await disk.write(...many('d', 20));
  expect(await restore(memory, await save(disk, '3'))).toEqual(everywhere('d', ...many('d', 20)));
  expect(await restore(memory, earlyDiskBackup)).toEqual(everywhere('d'));
  await memory.write(...many('m', 20));
  const higher = everywhere('d', 'next', ...many('m', 20));
  expect(await restore(disk, await save(memory, '4'))).toEqual(higher);
  expect(await restore(disk, earlyMemoryBackup)).toEqual(everywhere('m'));
  for (const id of INITIAL_VOTERS) expect(disk.databases[id].misuses).toEqual([]);
});

it('releases the database snapshot when a backup is abandoned, even while measuring its size', async () => {
  const { cluster, databases, write } = await listCluster('disk');
  const leader = await cluster.leader();
  const database = databases[leader];
  const to = { id: leader, address: cluster.addresses[leader] };
  await write(...Array.from({ length: 30 }, () => 'x'.repeat(100_000)));
  const open = (connection: Connection, stream: string) =>
    connection.call(to, OPEN_BACKUP, { stream, index: null }, GENEROUS_MS);
  await Connection.use({}, (connection) =>
    withStream(connection, to, async (stream) => {
      expect((await open(connection, stream)).size).toBeGreaterThan(3_000_000);
      expect(database.openSnapshots).toBe(1);
    }),
  );
  expect(database.openSnapshots).toBe(0);

  let reads = 0;
  await Connection.use({}, async (connection) => {
    database.hook = async (step, moment) => {
      if (step !== 'read' || moment !== 'before') return;
      reads += 1;
      if (reads === 1) await connection.call(to, END_STREAM, 'left');
    };
    await expect(open(connection, 'left')).rejects.toThrow();
  });
  expect(database.openSnapshots).toBe(0);
  expect(reads).toBeLessThan(30);
});

it('distinguishes a checkpoint from a full snapshot in every subcommand', async () => {
  const { cluster, write } = await listCluster('disk');
  await write('before');
  const leader = await cluster.leader();
  const address = cluster.addresses[leader];
  const data = cluster.directories[leader];
  expect((await quorate('snapshot', address, '-y')).out).toMatch(/a checkpoint of .*not a backup/s);
  await write('after');
  await cluster.stop(...INITIAL_VOTERS);

  const refused = await quorate('backup', data, file);
  expect(refused.err).toMatch(/is a checkpoint, .*\ndo: start the server, .*--stale/);
  expect([refused.code, existsSync(file)]).toEqual([2, false]);
  expect((await quorate('verify', data)).out).toMatch(
    /state: stored in a database, .*\nnot checked: /,
  );
  expect((await quorate('inspect', data)).err).toMatch('expected a backup file');
  expect((await quorate('status', data)).out).toMatch('No failure is recorded');

  await cluster.start(leader);
  expect(await quorate('backup', address, file, '--stale')).toMatchObject({ code: 0 });
  expect((await quorate('inspect', file)).out).toMatch(/\(Raft node\) +2 /);
  await cluster.stop(leader);

  expect((await quorate('recover', data, '--yes')).out).toMatch(
    /\nnot checked: the database.*\ndo: keep the database/,
  );
  await cluster.start(leader);
  await write('recovered');
  expect(cluster.server(leader).items()).toEqual(['before', 'after', 'recovered']);
});
