import { expect, it } from 'vitest';
import { Gate } from '../../../dev/fixtures/runtime.ts';
import { Sized, SizedFSM, sizedCommand } from '../../../dev/fixtures/small-disk.ts';
import { fsmOf, KIB, MIB, startOnDisks } from '../../../dev/fixtures/small-disk-cluster.ts';
import { sleep } from '../../../internal/time/wait.ts';

/** Starts a node whose snapshot is larger than its reserve. */
async function startWithSnapshot(config = {}) {
  const cluster = await startOnDisks([2 * MIB], config);
  await cluster.send(Sized.Add, 75);
  await cluster.time.result(cluster.leader.raft.snapshot());
  return cluster;
}

it('resumes once failing snapshots work again', async () => {
  const { time, leader, send } = await startWithSnapshot();
  fsmOf(leader).onPersist = () => Promise.reject(new Error('not now'));
  expect(await send(Sized.Rewrite, 1000)).toMatchObject({ refusal: { code: 'ERR_NO_SPACE' } });
  fsmOf(leader).onPersist = () => {};
  await time.pass(2000);
  expect(await send(Sized.Rewrite, 10)).toMatchObject({ refusal: null });
});

it('frees the log behind a first snapshot whose sink was left open, without a second one', async () => {
  const { leader, send } = await startOnDisks([MIB]);
  fsmOf(leader).closesSink = false;
  expect((await send(Sized.Add, 1000)).applied * 4 * KIB).toBeGreaterThan(0.42 * MIB);
});

it('replays the whole log of a full disk before it takes a snapshot', async () => {
  const { nodes, time, leader, send } = await startOnDisks([MIB]);
  await send(Sized.Add, 20);
  fsmOf(leader).onPersist = () => Promise.reject(new Error('not now'));
  expect((await send(Sized.Rewrite, 1000)).refusal?.message).toContain('fix the failing snapshots');
  await nodes.close();
  const fsm = new SizedFSM();
  const apply = fsm.apply.bind(fsm);
  fsm.apply = (log) => sleep(time.clock, 5).then(() => apply(log));
  leader.prepareRestart(fsm);
  await time.result(leader.start());
  await time.pass(5000);
  expect(fsm.snapshots).toBe(1);
  expect(await send(Sized.Rewrite, 10)).toMatchObject({ refusal: null });
});

it('backs off while snapshots keep failing on a full disk', async () => {
  const { time, leader, send } = await startWithSnapshot();
  const fsm = fsmOf(leader);
  fsm.onPersist = () => Promise.reject(new Error('not now'));
  await send(Sized.Rewrite, 1000);
  const { electionTimeout } = leader.raft.reloadableConfig();
  await time.pass(200 * electionTimeout);
  const { snapshots } = fsm;
  await time.pass(120 * electionTimeout);
  expect(fsm.snapshots - snapshots).toBeLessThanOrEqual(2);
});

it('takes no snapshot on a full disk until a command may have deleted data', async () => {
  const { time, leader, send } = await startOnDisks([MIB], {
    freesSpace: ({ length }) => length === 1,
  });
  let lastChange = Number.POSITIVE_INFINITY;
  leader.raft.access.setLastChange(() => lastChange);
  await send(Sized.Add, 1000);
  await time.pass(1000);
  lastChange = leader.raft.lastIndex();
  const { snapshots } = fsmOf(leader);
  for (let ticks = 0; ticks < 10; ticks += 1) {
    await send(Sized.Rewrite, 1, { sizeBytes: 1 });
    await time.pass(1000);
  }
  expect(fsmOf(leader).snapshots).toBe(snapshots);
  lastChange = Number.POSITIVE_INFINITY;
  await send(Sized.Delete, 40, { sizeBytes: 1 });
  await time.pass(1000);
  expect(await send(Sized.Add, 1)).toMatchObject({ refusal: null });
});

it('leaves the space for the next snapshot of a program that takes them rarely', async () => {
  const { time, leader, send } = await startWithSnapshot({
    snapshotInterval: 300_000,
    trailingLogs: 10,
  });
  expect(await send(Sized.Rewrite, 1000)).toMatchObject({ refusal: { code: 'ERR_NO_SPACE' } });
  await time.result(leader.raft.snapshot());
  expect(await send(Sized.Rewrite, 10)).toMatchObject({ refusal: null });
});

it('waits a minute for a snapshot that hangs, and then writes up to the reserve', async () => {
  const { time, leader, diskOf, send } = await startOnDisks([2 * MIB]);
  const gate = new Gate();
  fsmOf(leader).onPersist = gate.pass;
  const writes = Array.from({ length: 40 }, () =>
    leader.raft.apply(sizedCommand(Sized.Rewrite, MIB / 16)).error(),
  );
  await time.pass(50_000);
  expect(fsmOf(leader).count).toBeLessThan(16);
  expect((await time.result(Promise.all(writes))).at(-1)).toMatchObject({ code: 'ERR_NO_SPACE' });
  expect(diskOf(leader).freeBytes).toBeLessThan(MIB / 3);
  gate.open();
  await time.pass(20_000);
  expect(await send(Sized.Rewrite, 10)).toMatchObject({ refusal: null });
});

/** Starts three voters whose commands wait for snapshots. A deletion is urgent. */
async function startWaiting() {
  const cluster = await startOnDisks([2 * MIB, 2 * MIB, 2 * MIB]);
  const { nodes, time, leader } = cluster;
  const gate = new Gate();
  for (const node of nodes.nodes) fsmOf(node).onPersist = gate.pass;
  leader.raft.access.setUrgent((command) => command[0] === Sized.Delete);
  /** Returns the number of commands that this one has let through, including itself. */
  async function passedWith(kind: number, sizeBytes: number): Promise<number> {
    const { count } = fsmOf(leader);
    void leader.raft.apply(sizedCommand(kind, sizeBytes)).error();
    await time.pass(50);
    return fsmOf(leader).count - count;
  }
  while ((await passedWith(Sized.Rewrite, 4 * KIB)) > 0);
  return { ...cluster, gate, passedWith };
}

it('lets an urgent command pass a slow snapshot, after the commands ahead of it', async () => {
  const { passedWith } = await startWaiting();
  expect(await passedWith(Sized.Rewrite, 1)).toBe(0);
  expect(await passedWith(Sized.Delete, 1)).toBe(3);
  expect(await passedWith(Sized.Rewrite, 1)).toBe(0);
  expect(await passedWith(Sized.Delete, 1)).toBe(2);
});

it('gives urgent commands only an eighth of the reserve', async () => {
  const { time, leader, gate, passedWith, failures } = await startWaiting();
  const { count } = fsmOf(leader);
  await passedWith(Sized.Rewrite, 32 * KIB);
  expect(await passedWith(Sized.Delete, 1)).toBe(1);
  gate.open();
  await time.until(() => fsmOf(leader).count === count + 3);
  expect(failures()).toEqual([]);
});

it('notices within its reserve that another program has taken a large room at once', async () => {
  const { leader, diskOf, send, failures } = await startOnDisks([64 * 1024 * MIB]);
  await send(Sized.Rewrite, 1);
  const disk = diskOf(leader);
  disk.otherBytes = disk.freeBytes - 64 * MIB;
  const sent = await send(Sized.Rewrite, 20, { sizeBytes: 4 * MIB, width: 1 });
  expect(sent.applied).toBeLessThan(8);
  expect(failures()).toEqual([]);
});
