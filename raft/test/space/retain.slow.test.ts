/** A short disk deletes early only the snapshot that the next one would replace. */
import { expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { Gate } from '../../../dev/fixtures/runtime.ts';
import {
  onSmallDisk,
  Sized,
  SizedFSM,
  SmallDisk,
  sizedCommand,
} from '../../../dev/fixtures/small-disk.ts';
import { KIB, MIB } from '../../../dev/fixtures/small-disk-cluster.ts';

const { Add, Delete, Rewrite } = Sized;

async function start(retain: number, config = {}) {
  const disk = new SmallDisk(MIB);
  const options = await onSmallDisk(disk, config, disk, retain);
  const cluster = await startWithLeader(1, options);
  const { time, leader } = cluster;
  /** Returns the first error. */
  async function send(kind: number, count: number, sizeBytes = 4 * KIB) {
    let error = null;
    for (let sent = 0; sent < count && error === null; sent += 1) {
      error = await time.result(leader.raft.apply(sizedCommand(kind, sizeBytes)).error());
    }
    return error;
  }
  /** Stores `count` snapshots of the current state. */
  async function store(count: number) {
    for (let stored = 0; stored < count; stored += 1) {
      await send(Rewrite, 1, 1);
      await time.result(leader.raft.snapshot());
    }
  }
  const ids = async () => (await options.snaps.list()).map(({ id }) => id);
  return { ...cluster, ...options, disk, send, store, ids };
}

it('keeps retain snapshots on a disk that holds one more', async () => {
  const { send, store, ids } = await start(5);
  await send(Add, 30);
  await store(5);
  expect(await send(Rewrite, 150)).toBeNull();
  expect(await ids()).toHaveLength(5);
});

it('takes commands on an empty disk with a retain of 1,000', async () => {
  expect(await (await start(1000)).send(Rewrite, 300)).toBeNull();
});

it.each([2, 10, 1000])('drains a backlog of a third of the disk with retain %i', async (retain) => {
  const { send, fsm } = await start(retain);
  expect(await send(Add, 85)).toBeNull();
  expect(await send(Delete, 85, 1)).toBeNull();
  expect(fsm.sizeBytes).toBe(0);
});

it.each([1, 2, 3])(
  'deletes at most the oldest of %i snapshots for another program',
  async (retain) => {
    const { time, disk, send, store, ids, leader } = await start(retain, { trailingLogs: 0 });
    await send(Add, 30);
    await store(retain);
    const before = await ids();
    for (let round = 0; round < 3; round += 1) {
      disk.otherBytes += disk.freeBytes - 16 * KIB;
      await time.pass(61_000);
    }
    expect(leader.raft.status().refusesCommands).toBe(true);
    expect(await ids()).toEqual(before.slice(0, Math.max(1, retain - 1)));
  },
);

it('deletes nothing while snapshots fail', async () => {
  const { time, send, store, ids, fsm, raft } = await start(2);
  await send(Add, 30);
  await store(2);
  const before = await ids();
  fsm.onPersist = () => Promise.reject(new Error('not now'));
  for (let tries = 0; tries < 3; tries += 1) await time.error(raft.snapshot());
  expect(await send(Rewrite, 1000)).toMatchObject({ code: 'ERR_NO_SPACE' });
  expect(await ids()).toEqual(before);
});

it('deletes the oldest snapshot before it writes one that needs the space', async () => {
  const { time, disk, send, store, ids, fsm, raft, snaps, leader } = await start(2);
  await send(Add, 50);
  await store(2);
  const [newest] = await ids();
  disk.otherBytes = disk.freeBytes - 190 * KIB;
  await time.pass(11_000);
  const gate = new Gate();
  fsm.onPersist = gate.pass;
  await send(Rewrite, 1, 1);
  const taken = raft.snapshot();
  await time.pass(100);
  expect(await ids()).toEqual([newest]);
  gate.open();
  await time.result(taken);
  expect(await snaps.list()).toHaveLength(2);
  expect(leader.raft.status().failure).toBeNull();
});

it('deletes no snapshot unless the current one is stored', async () => {
  const { send, store, ids, snaps } = await start(2);
  await send(Add, 1);
  await store(2);
  const before = await ids();
  await snaps.reapEarly('9-99-999');
  await snaps.reapEarly(before[1] ?? '');
  expect(await ids()).toEqual(before);
});

it('keeps the older snapshot if the newest is corrupt', async () => {
  const { time, disk, files, send, store, ids } = await start(2);
  await send(Add, 30);
  await store(2);
  const before = await ids();
  const path = `data/snapshots/${before[0]}/state.bin`;
  await files.remove(path);
  await (await files.create(path)).close();
  disk.otherBytes = disk.freeBytes - 16 * KIB;
  await time.pass(11_000);
  expect(await ids()).toEqual(before);
});

it('replaces an older snapshot that has lost its metadata', async () => {
  const { files, send, store, ids } = await start(2);
  await send(Add, 90);
  await store(2);
  await files.remove(`data/snapshots/${(await ids())[1]}/meta.json`);
  expect(await send(Rewrite, 100)).toBeNull();
});

it('takes no early snapshot that retain would keep, if it frees less than it takes', async () => {
  const { send, store, ids } = await start(1000, { trailingLogs: 0 });
  await send(Add, 60);
  await store(2);
  expect(await send(Rewrite, 35)).toBeNull();
  expect(await ids()).toHaveLength(2);
});

it.each([{}, { snapshotThreshold: 100_000 }])(
  'names retain when its snapshots fill the disk, and resumes with a lower one (%o)',
  async (config) => {
    const { nodes, time, disk, send, store, ids, leader, reopenSnaps } = await start(1000, {
      ...config,
      trailingLogs: 0,
    });
    await send(Add, 30);
    await store(7);
    const before = await ids();
    await time.pass(1000);
    expect((await send(Rewrite, 1))?.message).toContain("lower the snapshot store's retain");
    expect(leader.raft.status().retainedSnapshotBytes).toBe(6 * (120 * KIB + 4));
    expect(await ids()).toEqual(before);
    await nodes.close();
    disk.otherBytes = disk.freeBytes - 64 * KIB;
    Object.assign(leader, { snaps: await reopenSnaps(3) });
    leader.prepareRestart(new SizedFSM());
    await time.result(leader.start());
    await nodes.leader();
    expect(await send(Rewrite, 20)).toBeNull();
  },
);

it('does not name a retain of 2, which cannot usefully be lowered', async () => {
  const { send, raft } = await start(2);
  expect((await send(Add, 1000))?.message).toContain('add space or delete data');
  expect(raft.status().retainedSnapshotBytes).toBe(0);
});
