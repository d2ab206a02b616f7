import { existsSync } from 'node:fs';
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { quorate } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../../dev/processes/cluster/ports.ts';
import { defaultConfig, newRaft, silentLogger } from '../../../index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import { MockFSM } from '../../../testing/index.ts';
import { newInmemTransport, newTCPTransport } from '../../../transport/index.ts';
import { durableMap, replicatedMap, startReplica } from '../../replica/index.ts';

async function replicaFixture() {
  const root = await temporaryDirectory(onTestFinished);
  const data = join(root, 'a');
  const address = await freeAddress();
  const config = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };
  const place = { cluster: 'test', id: 'a', peers: { a: address }, data };
  const options = { ...place, config, logger: silentLogger };
  const start = (changes = {}) =>
    startReplica({ ...options, machine: replicatedMap(), ...changes });
  return { root, data, address, options, start };
}

async function expectStatus(directory: string, code: number, text: string): Promise<void> {
  const outcome = await quorate('status', directory);
  expect(outcome.out.replaceAll(/\s+/g, ' ')).toContain(text);
  expect(outcome.code).toBe(code);
}

it('reports a database whose data directory was deleted', async () => {
  const { root, data, options } = await replicaFixture();
  const start = () => startReplica({ ...options, machine: durableMap(join(root, 'map')) });
  const replica = await start();
  await replica.init(GENEROUS_MS);
  await replica.apply({ set: ['limit', 10] }, GENEROUS_MS);
  await replica.close();
  await rm(data, { recursive: true });
  await expect(start()).rejects.toMatchObject({ code: 'ERR_DATABASE_MISMATCH' });
  await expectStatus(data, 1, 'the log of this replica is missing');
});

it('reports a port in use or invalid options until a start succeeds', async () => {
  const { data, address, start } = await replicaFixture();
  const squatter = await newTCPTransport(address, null, 1, 1000);
  await expect(start().finally(() => squatter.close())).rejects.toThrow();
  await expectStatus(data, 1, 'address already in use');
  await expect(start({ id: 'x' })).rejects.toThrow();
  await expectStatus(data, 1, 'id must be one of the peers');
  // The replica has no cluster, so it has no Raft node yet.
  const replica = await start();
  await replica.close();
  await expectStatus(data, 0, 'No failure is recorded');
});

it('reports a pending restore alongside a startup failure', async () => {
  const { root, address, start } = await replicaFixture();
  const file = join(root, 'backup');
  const data = join(root, 'restored');
  const replica = await start();
  await replica.init(GENEROUS_MS);
  await replica.apply({ set: ['limit', 10] }, GENEROUS_MS);
  await quorate('backup', address, file).finally(() => replica.close());
  expect(await quorate('restore', file, data)).toMatchObject({ code: 0 });
  await expect(start({ id: 'x', data })).rejects.toThrow();
  for (const text of ['one of the peers', 'a new cluster']) await expectStatus(data, 1, text);
});

it('does not record a rejected start in an empty directory or that of a running server', async () => {
  const { data, start } = await replicaFixture();
  await expect(start({ id: 'x' })).rejects.toThrow();
  expect(existsSync(data)).toBe(false);
  await mkdir(join(data, 'raft'), { recursive: true });
  await expect(start({ id: 'x' })).rejects.toThrow();
  expect(await readdir(join(data, 'raft'))).toEqual([]);
  const replica = await start();
  onTestFinished(() => replica.close());
  await replica.init(GENEROUS_MS);
  await replica.apply({ set: ['limit', 10] }, GENEROUS_MS);
  await expect(start()).rejects.toMatchObject({ code: 'ERR_STORE_LOCKED' });
  await expect(start({ id: 'x' })).rejects.toThrow();
  await expectStatus(data, 0, 'No failure is recorded');
});

it('reports a Raft node startup failure, a corrupt store and an interrupted reset', async () => {
  const path = await temporaryDirectory(onTestFinished);
  const store = await newWALStore({ path });
  await store.setUint64(Buffer.from('something to lose'), 1);
  const snaps = newInmemSnapshotStore();
  snaps.list = () => {
    throw new Error('the bucket is gone');
  };
  const config = { ...defaultConfig(), localID: 'a', logger: silentLogger };
  const starting = newRaft(config, new MockFSM(), store, store, snaps, newInmemTransport('a')[1]);
  await expect(starting.finally(() => store.close())).rejects.toThrow();
  await expectStatus(path, 1, 'the bucket is gone');
  await writeFile(join(path, 'data.mdb'), '');
  await expect(newWALStore({ path })).rejects.toMatchObject({ code: 'ERR_STORE_CORRUPT' });
  await expectStatus(path, 1, 'data.mdb');
  await writeFile(join(path, 'resetting'), '[]');
  await expectStatus(path, 1, 'A reset of this directory did not finish');
});

it.each([
  [2, 0, 'HEALTHY'],
  [3, 1, 'a has crashed and restarted 3 times in the last 15 min'],
])(
  'checks a single server for a crash loop after %i kills and exits with %i',
  async (kills, code, text) => {
    const { data, address, start } = await replicaFixture();
    await mkdir(join(data, 'raft'), { recursive: true });
    const runs = { failure: null, startsMs: Array(kills).fill(Date.now()) };
    await writeFile(join(data, 'raft', 'failure'), JSON.stringify(runs));
    const replica = await start();
    onTestFinished(() => replica.close());
    await replica.init(GENEROUS_MS);
    await replica.apply({ set: ['limit', 10] }, GENEROUS_MS);
    await expectStatus(address, code, text);
    expect((await quorate('status', data)).code).toBe(code);
  },
);
