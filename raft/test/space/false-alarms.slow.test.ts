import { describe, expect, it, onTestFinished } from 'vitest';
import { applyMany, firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { backupMeta, Gate, TestCluster } from '../../../dev/fixtures/runtime.ts';
import {
  onSmallDisk,
  Sized,
  SizedFSM,
  SmallDisk,
  sizedCommand,
} from '../../../dev/fixtures/small-disk.ts';
import { fsmOf, KIB, MIB, startOnDisks } from '../../../dev/fixtures/small-disk-cluster.ts';
import { sleep } from '../../../internal/time/wait.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newLogCache } from '../../../store/log-cache.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import { watchSnapshotCalls } from '../../ports/unisolated-snapshots.ts';

const { Add, Rewrite } = Sized;
const ACCEPTED = { refusal: null };

describe('a server that has the space', () => {
  it('accepts commands on a large disk that is 97% full', async () => {
    const disk = new SmallDisk(100_000 * MIB);
    disk.otherBytes = 97_000 * MIB;
    const { leader, send } = await startOnDisks([disk]);
    expect(await send(Add, 500)).toMatchObject(ACCEPTED);
    expect(fsmOf(leader).snapshots).toBe(0);
    expect(leader.raft.status().spareDiskBytes).toBeGreaterThan(2900 * MIB);
  });

  it.each([
    [100, 4000, 500],
    [4 * KIB, 800, 4],
    [4 * KIB, 800, 400],
    [64 * KIB, 60, 8],
  ])(
    'rewrites a fifth of its disks with %i bytes, %i times, %i at once',
    async (sizeBytes, count, width) => {
      const { nodes, leader, send, failures } = await startOnDisks([MIB, MIB, MIB]);
      expect(await send(Add, 50)).toMatchObject(ACCEPTED);
      expect(await send(Rewrite, count, { sizeBytes, width })).toMatchObject(ACCEPTED);
      expect(await nodes.leader()).toBe(leader);
      expect(nodes.nodes.map((node) => fsmOf(node).restores)).toEqual([0, 0, 0]);
      expect(failures()).toEqual([]);
    },
  );

  it('takes a bulk load in one burst, with few snapshots', async () => {
    const { leader, send } = await startOnDisks([4 * MIB, 4 * MIB, 4 * MIB]);
    expect(await send(Add, 220, { width: 220 })).toMatchObject(ACCEPTED);
    expect(fsmOf(leader).snapshots).toBeLessThan(6);
  });

  it('accepts commands right after a restore', async () => {
    const { time, leader, send, failures } = await startOnDisks([MIB, MIB, MIB]);
    await send(Rewrite, 100);
    async function* backup() {
      yield new Uint8Array(200 * KIB);
    }
    await time.result(leader.raft.restore(backupMeta(200 * KIB), backup()));
    expect(await send(Rewrite, 300)).toMatchObject(ACCEPTED);
    expect(failures()).toEqual([]);
  });

  it('waits for slow snapshots', async () => {
    const { nodes, send, failures } = await startOnDisks([MIB, MIB, MIB]);
    for (const node of nodes.nodes) fsmOf(node).onPersist = () => sleep(node.clock, 2000);
    await send(Add, 30);
    expect(await send(Rewrite, 150)).toMatchObject(ACCEPTED);
    expect(failures()).toEqual([]);
  });

  it('does not wait for a slow snapshot while it has room', async () => {
    const { leader, send } = await startOnDisks([1000 * MIB], { maxLogBytes: 100 * KIB });
    fsmOf(leader).onPersist = new Gate().pass;
    expect(await send(Rewrite, 500)).toMatchObject(ACCEPTED);
    expect(fsmOf(leader).snapshots).toBe(1);
  });

  it('takes a snapshot that pauses commands after a membership change', async () => {
    const { time, leader, others, diskOf, send } = await startOnDisks([4 * MIB, 4 * MIB, 4 * MIB]);
    watchSnapshotCalls(fsmOf(leader));
    await send(Rewrite, 100);
    const [removed] = firstOf(others, 1);
    await time.result(leader.raft.removeServer(removed.id, 0));
    diskOf(leader).otherBytes = 2400 * KIB;
    await time.pass(11_000);
    expect(leader.raft.status().snapshotFailure).toBeNull();
    expect(await send(Rewrite, 1)).toMatchObject(ACCEPTED);
  });

  it('compacts although persist leaves its sink open', async () => {
    const { leader, send } = await startOnDisks([MIB]);
    fsmOf(leader).closesSink = false;
    expect(await send(Rewrite, 600)).toMatchObject(ACCEPTED);
  });

  it('does not charge snapshots on another disk to the log', async () => {
    const { send } = await startOnDisks([MIB], {}, new SmallDisk(64 * MIB));
    expect(await send(Add, 500)).toMatchObject(ACCEPTED);
  });

  it('does not charge the log to a small disk for snapshots', async () => {
    const { send } = await startOnDisks([10_000 * MIB], {}, new SmallDisk(MIB));
    await send(Add, 50);
    expect(await send(Rewrite, 500)).toMatchObject(ACCEPTED);
  });

  it('waits for a file system that is slow to report deleted files', async () => {
    const disk = new SmallDisk(MIB);
    const { time, send } = await startOnDisks([disk]);
    const recent: [number, number][] = [];
    disk.onMeasure = (space) => {
      const nowMs = time.clock.monotonicMs();
      recent.push([nowMs, space.freeBytes]);
      const lately = recent.filter(([atMs]) => atMs > nowMs - 30).map(([, bytes]) => bytes);
      return { ...space, freeBytes: Math.min(...lately) };
    };
    await send(Add, 50);
    expect(await send(Rewrite, 500)).toMatchObject(ACCEPTED);
  });

  it('accepts commands after a restart with a long log and little room', async () => {
    const { nodes, time, leader, diskOf, send } = await startOnDisks([4 * MIB]);
    await send(Rewrite, 100);
    await nodes.close();
    diskOf(leader).otherBytes = 3200 * KIB;
    leader.prepareRestart(new SizedFSM());
    await time.result(leader.start());
    expect(await send(Rewrite, 100)).toMatchObject(ACCEPTED);
  });

  it('shares a disk with 99 other groups', async () => {
    const disk = new SmallDisk(8 * MIB);
    // The reserve is then the same share as on a disk of 4 GiB.
    disk.onMeasure = (space) => ({ ...space, totalBytes: MIB });
    const cluster = new TestCluster();
    const { time } = cluster;
    const groups = [];
    for (let group = 0; group < 100; group += 1) {
      const node = cluster.add(await onSmallDisk(disk, { localID: `group-${group}` }));
      const raft = await time.result(node.start());
      const servers = [{ suffrage: 0 as const, id: `group-${group}`, address: node.address }];
      await time.result(raft.bootstrapCluster({ servers }));
      groups.push(raft);
    }
    await time.until(() => cluster.nodes.every(({ isLeader }) => isLeader));
    for (let round = 0; round < 40; round += 1) {
      await time.result(Promise.all(groups.map((raft) => raft.apply(sizedCommand(Rewrite)))));
    }
    expect(cluster.nodes.map((node) => fsmOf(node).count)).toEqual(Array(100).fill(40));
  });

  it('does not measure at every heartbeat while it is idle', async () => {
    const { time, disks } = await startOnDisks([100 * MIB, 100 * MIB, 100 * MIB]);
    await time.pass(100);
    for (const disk of disks) disk.measurements = 0;
    await time.pass(10_000);
    expect(disks.map(({ measurements }) => measurements)).toEqual([2, 2, 2]);
  });
});

describe('a server whose space is unknown', () => {
  it.each([
    ['fails', () => Promise.reject(new Error('ENOSYS'))],
    ['reports nothing', () => null],
    ['hangs', () => new Promise<null>(() => {})],
  ])('accepts commands once the measurement %s', async (_, onMeasure) => {
    const disk = new SmallDisk(MIB);
    const { nodes, leader, send } = await startOnDisks([disk]);
    await send(Rewrite, 10);
    disk.totalBytes = 100 * MIB;
    disk.onMeasure = onMeasure;
    // Without `measure`, the snapshot store is not affected, as with the real one's own timeout.
    fsmOf(leader).onPersist = () => Promise.reject(new Error('no snapshot'));
    expect(await send(Rewrite, 1000)).toMatchObject(ACCEPTED);
    expect(leader.raft.status()).toMatchObject({ spareDiskBytes: null, missingDiskBytes: 0 });
    await nodes.close();
  });

  it.each([newWALStore, newLMDBStore])('accepts commands if fake time outruns %o', async (open) => {
    const directory = await temporaryDirectory(onTestFinished);
    const disk = await open(directory);
    onTestFinished(() => disk.close());
    const store = Object.assign(new HookedStore(), { measureSpace: () => disk.measureSpace() });
    const cluster = await startWithLeader(1, { store, config: { maxLogBytes: 100 * KIB } });
    for (let round = 0; round < 5; round += 1) {
      await applyMany(cluster, cluster.leader, 500);
      await cluster.time.pass(20_000);
    }
    expect(cluster.leader.applied).toHaveLength(2500);
    expect(await store.firstIndex()).toBeGreaterThan(1);
    await cluster.nodes.close();
  });

  it('bounds an in-memory log by bytes, and refuses nothing', async () => {
    const cluster = await startWithLeader(1, {
      config: { maxLogBytes: 100 * KIB },
      fsm: new SizedFSM(),
    });
    for (let round = 0; round < 10; round += 1) await applyMany(cluster, cluster.leader, 500);
    expect(fsmOf(cluster.leader).snapshots).toBeGreaterThan(2);
    expect(cluster.raft.status().spareDiskBytes).toBeNull();
  });

  it('ignores the disk of the snapshots if the log store is wrapped', async () => {
    const disk = new SmallDisk(MIB);
    disk.otherBytes = MIB - KIB;
    const cluster = await startWithLeader(1, {
      ...(await onSmallDisk(disk)),
      store: new HookedStore(),
    });
    await applyMany(cluster, cluster.leader, 500);
    expect(cluster.raft.status().spareDiskBytes).toBeNull();
  });

  it('restores through a wrapper that inherits a measurement which it cannot call', async () => {
    const options = await onSmallDisk(new SmallDisk(MIB));
    const store = options.snaps;
    const snaps = Object.assign(Object.create(store), {
      useLogger: store.useLogger.bind(store),
      create: store.create.bind(store),
      list: store.list.bind(store),
      newestByName: store.newestByName.bind(store),
      open: store.open.bind(store),
      removeLeftovers: store.removeLeftovers.bind(store),
    });
    const { time, raft } = await startWithLeader(1, { ...options, snaps });
    async function* backup() {
      yield new Uint8Array(KIB);
    }
    expect(await time.result(raft.restore(backupMeta(KIB), backup()).error())).toBeNull();
  });

  it('still knows the space through a LogCache', async () => {
    const options = await onSmallDisk(new SmallDisk(MIB));
    const { raft } = await startWithLeader(1, { ...options, logs: newLogCache(8, options.store) });
    expect(raft.status().spareDiskBytes).toBeGreaterThan(MIB / 2);
  });
});

describe('a program that chose its retention', () => {
  it.each([{ snapshotThreshold: 1e9 }, { snapshotInterval: 1e15 }])(
    'gets no early snapshot with %o, and is refused only at the reserve',
    async (config) => {
      const { leader, diskOf, send, failures } = await startOnDisks([MIB], config);
      expect(await send(Add, 1000)).toMatchObject({ refusal: { code: 'ERR_NO_SPACE' } });
      expect(diskOf(leader).freeBytes).toBeLessThan(140 * KIB);
      expect(fsmOf(leader).snapshots).toBe(0);
      expect(failures()).toEqual([]);
    },
  );

  it('keeps its trailingLogs on a small disk', async () => {
    const { leader, send } = await startOnDisks([MIB], { trailingLogs: 100 });
    expect(await send(Rewrite, 600)).toMatchObject(ACCEPTED);
    expect(leader.raft.lastIndex() - (await leader.logs.firstIndex())).toBeGreaterThanOrEqual(99);
  });

  it('is refused only at the reserve if its snapshots fail', async () => {
    const { leader, diskOf, send } = await startOnDisks([MIB]);
    fsmOf(leader).onPersist = () => Promise.reject(new Error('not implemented'));
    expect(await send(Add, 1000)).toMatchObject({ refusal: { code: 'ERR_NO_SPACE' } });
    expect(diskOf(leader).freeBytes).toBeLessThan(140 * KIB);
  });

  it('is never refused with maxLogBytes at Infinity', async () => {
    const disk = new SmallDisk(100 * MIB);
    disk.onMeasure = (space) => ({ ...space, freeBytes: 1 });
    const { send } = await startOnDisks([disk], { maxLogBytes: Number.POSITIVE_INFINITY });
    expect(await send(Add, 100)).toMatchObject(ACCEPTED);
    expect(disk.measurements).toBe(0);
  });
});

describe('retention by bytes', () => {
  const config = { maxLogBytes: 200 * KIB };

  it('keeps about maxLogBytes of large trailing entries', async () => {
    const { time, leader, send } = await startOnDisks([1000 * MIB], config);
    await send(Rewrite, 500);
    await time.result(leader.raft.snapshot());
    const count = leader.raft.lastIndex() - (await leader.logs.firstIndex());
    expect(count).toBeGreaterThanOrEqual(45);
    expect(count).toBeLessThanOrEqual(55);
  });

  it('lets a briefly absent follower catch up from the log, whatever trailingLogs is', async () => {
    const { nodes, time, leader, others, send } = await startOnDisks(
      [1000 * MIB, 1000 * MIB, 1000 * MIB],
      { ...config, trailingLogs: 1 },
    );
    const [absent] = firstOf(others, 1);
    await send(Rewrite, 30);
    nodes.isolate(absent);
    await time.pass(200);
    await send(Rewrite, 36);
    await time.until(() => fsmOf(leader).snapshots === 1);
    await time.pass(100);
    nodes.connect();
    await time.until(() => fsmOf(absent).count === 66);
    expect(fsmOf(absent).restores).toBe(0);
  });

  it('keeps the entries from before a restart until a budget is written', async () => {
    const { nodes, time, leader, send } = await startOnDisks([1000 * MIB], config);
    await send(Rewrite, 30);
    await nodes.close();
    leader.prepareRestart(new SizedFSM());
    await time.result(leader.start());
    await send(Rewrite, 5);
    await time.result(leader.raft.snapshot());
    expect(await leader.logs.firstIndex()).toBe(1);
    await send(Rewrite, 120);
    expect(await leader.logs.firstIndex()).toBeGreaterThan(30);
  });
});
