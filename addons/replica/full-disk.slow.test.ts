import { buffer } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { onSmallDisk, SmallDisk } from '../../dev/fixtures/small-disk.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { silentLogger } from '../../index.ts';
import { replicatedMap, type StateMachine, startReplica } from './index.ts';

const MIB = 2 ** 20;
const WAIT = { timeout: 60_000, interval: 50 };
const NO_SPACE = { code: 'ERR_NOT_APPLIED', cause: { code: 'ERR_NO_SPACE' } };

function newList(): StateMachine & { readonly items: unknown[] } {
  const items: unknown[] = [];
  return {
    items,
    apply: (command) => items.push(command),
    snapshot: () => [...items],
    restore: () => {},
  };
}

/** Starts two voters, each on its own disk. */
async function start(diskBytes: number) {
  const peers = { a: await freeAddress(), b: await freeAddress() };
  const servers = [];
  for (const id of ['a', 'b']) {
    const disk = new SmallDisk(diskBytes);
    const { store, snaps: snapshots } = await onSmallDisk(disk);
    const machines = { map: replicatedMap<string, string>(), list: newList() };
    const replica = await startReplica({
      cluster: 'test',
      id,
      peers,
      machine: machines.map,
      machines: { list: machines.list },
      store: Object.assign(store, { snapshots }),
      logger: silentLogger,
      config: { freesSpace: (command, machine) => `${machine} ${command}` === 'list trim' },
    });
    onTestFinished(() => replica.close());
    servers.push({ disk, replica, ...machines });
  }
  await servers[0]?.replica.init(WAIT.timeout);
  for (const { replica } of servers) await replica.apply({ set: ['old', 'value'] }, WAIT.timeout);
  return servers;
}

/** Starts two voters, and fills both disks. */
async function startFull() {
  const servers = await start(1000 * MIB);
  for (const { disk } of servers) disk.otherBytes = 940 * MIB;
  for (const { replica } of servers) {
    await vi.waitFor(
      () => expect(replica.raft?.status().missingDiskBytes).toBeGreaterThan(0),
      WAIT,
    );
  }
  return servers;
}

it('refuses writes on every replica, keeps locks and deletions working, and resumes', async () => {
  const servers = await startFull();
  for (const { replica, map, list } of servers) {
    const writes = Array.from({ length: 500 }, (_, at) =>
      replica.apply({ set: [`${at}`, 'new'] }, WAIT.timeout).catch((error: unknown) => error),
    );
    const lastIndex = replica.raft?.lastIndex() ?? 0;
    await replica.apply({ delete: 'old' }, WAIT.timeout);
    expect(await Promise.all(writes)).toMatchObject(Array(500).fill(NO_SPACE));
    // Each refusal costs one no-op, and not a resend of all the others.
    expect(replica.raft?.lastIndex()).toBeLessThan(lastIndex + 2000);
    expect(map.size).toBe(0);
    await expect(replica.machines.list.apply('add', WAIT.timeout)).rejects.toMatchObject(NO_SPACE);
    await replica.machines.list.apply('trim', WAIT.timeout);
    expect(list.items).not.toContain('add');
    expect(await replica.locks.request('job', () => 'held')).toBe('held');
  }
  for (const { disk } of servers) disk.otherBytes = 0;
  for (const { replica } of servers)
    await vi.waitFor(() => replica.machines.list.apply('add'), WAIT);
}, 180_000);

it('takes a snapshot on a full disk for an expired key, but none for an idle lock', async () => {
  const servers = await start(1000 * MIB);
  const [{ replica, map } = expect.unreachable()] = servers;
  const { raft } = replica;
  if (raft === null) throw new Error('the replica has not started');
  const snapshotIndex = () => Number(raft.stats()['last_snapshot_index']);
  await replica.apply({ set: ['brief', 'value'], ttl: 8000 }, WAIT.timeout);
  for (const { disk } of servers) disk.otherBytes = 940 * MIB;
  await replica.locks.request('job', async () => {
    let aliveIndex = 0;
    await vi.waitFor(() => {
      if (map.has('brief')) aliveIndex = raft.status().fsmIndex;
      expect([map.has('brief'), snapshotIndex() > aliveIndex]).toEqual([false, true]);
    }, WAIT);
    const snapshots = new Set();
    const endIndex = raft.lastIndex() + 24;
    await vi.waitFor(() => {
      snapshots.add(snapshotIndex());
      expect(raft.lastIndex()).toBeGreaterThan(endIndex);
    }, WAIT);
    // The first of them may have begun just before the key expired.
    expect(snapshots.size).toBeLessThanOrEqual(2);
  });
}, 180_000);

it('backs up the last snapshot if no new one fits, unless that lacks a write', async () => {
  const [first] = await start(16 * MIB);
  if (first === undefined) throw new Error('there is no replica');
  const { replica, disk } = first;
  await replica.apply({ set: ['old', '.'.repeat(2 * MIB)] }, 0);
  await replica.raft?.snapshot();
  disk.otherBytes = disk.freeBytes - 1.8 * MIB;
  expect((await buffer(await replica.backup(0))).length).toBeGreaterThan(0);
  await replica.apply({ delete: 'none' }, 0);
  await expect(replica.backup(0)).rejects.toMatchObject({
    code: 'ERR_STORE_FULL',
    message: expect.stringContaining('quorate backup --stale'),
  });
}, 180_000);
