/** A log's free pages go to the snapshots when nothing else can make space, and only then. */
import { expect, it } from 'vitest';
import { Sized, SmallDisk, sizedCommand } from '../../../dev/fixtures/small-disk.ts';
import { fsmOf, KIB, MIB, startOnDisks } from '../../../dev/fixtures/small-disk-cluster.ts';

const { Add, Rewrite } = Sized;
const LARGE = { sizeBytes: 16 * KIB, width: 1 };

/** A disk of 1 MiB whose log has free pages. */
class PagedDisk extends SmallDisk {
  /** The argument of each shrink. */
  readonly pauses: number[] = [];
  blocker: string | null = null;
  copy = async (): Promise<void> => {};

  constructor(pageBytes: number) {
    super(MIB);
    this.usedBytes = pageBytes;
    this.reusableBytes = pageBytes;
    const shrink = async (maxPauseMs: number): Promise<void> => {
      this.pauses.push(maxPauseMs);
      await this.copy();
      this.usedBytes -= this.reusableBytes;
      this.reusableBytes = 0;
    };
    this.logSpace = () => {
      const offer = this.blocker === null ? { shrink } : { shrinkBlocker: this.blocker };
      return { keepsFreePages: true, ...(this.reusableBytes > 0 && offer) };
    };
  }
}

/** Starts a server whose state of 320 KiB will fit twice, but only without the free pages. */
async function startTight(config = {}) {
  const disk = new PagedDisk(400 * KIB);
  return { disk, ...(await startOnDisks([disk], config)) };
}

it('shrinks once, and only when commands would otherwise be refused', async () => {
  const { disk, send, leader } = await startTight();
  await send(Add, 12, LARGE);
  await send(Rewrite, 20, LARGE);
  expect(disk.pauses).toEqual([]);
  expect(await send(Add, 8, LARGE)).toEqual({ applied: 8, refusal: null });
  expect(await send(Rewrite, 8, LARGE)).toEqual({ applied: 8, refusal: null });
  expect(disk.pauses).toEqual([5000]);
  expect(leader.lines.join()).not.toContain('not enough disk space for commands');
});

it('shrinks wherever the space ends, even within the margin', async () => {
  const { disk, send } = await startTight();
  await send(Add, 16, LARGE);
  expect((await send(Add, 200, { sizeBytes: 256, width: 1 })).refusal).toBeNull();
  expect(disk.pauses).toHaveLength(1);
});

it('keeps the pause below a short diskTimeout', async () => {
  const { disk, send } = await startTight({ diskTimeout: 2000 });
  await send(Add, 20, LARGE);
  expect(disk.pauses).toEqual([1000]);
});

it('does not shrink a log that has its own disk', async () => {
  const disk = new PagedDisk(400 * KIB);
  const { send } = await startOnDisks([disk], {}, new SmallDisk(256 * KIB));
  expect((await send(Add, 20, LARGE)).refusal).toMatchObject({ code: 'ERR_NO_SPACE' });
  expect(disk.pauses).toEqual([]);
});

it('reports a failed shrink, and resumes when a later one succeeds', async () => {
  const { disk, send, leader, time } = await startTight();
  disk.copy = async () => {
    disk.blocker = 'the last copy failed';
    throw new Error('i/o error');
  };
  expect((await send(Add, 20, LARGE)).refusal).toMatchObject({ code: 'ERR_NO_SPACE' });
  expect(disk.pauses).toHaveLength(1);
  expect(leader.raft.status().blockedShrink).toEqual({
    unusedBytes: 400 * KIB,
    reason: 'the last copy failed',
  });
  disk.copy = async () => {};
  disk.blocker = null;
  await time.until(() => !leader.raft.status().refusesCommands);
  expect((await send(Rewrite, 4, LARGE)).refusal).toBeNull();
  expect(leader.raft.status().blockedShrink).toBeNull();
});

it('holds commands and snapshots during a copy, but not forever, nor a shutdown', async () => {
  const { disk, leader, time } = await startTight();
  disk.copy = () => new Promise(() => {});
  const { raft } = leader;
  const apply = () => raft.apply(sizedCommand(Add, 16 * KIB)).error();
  let held = apply();
  while (disk.pauses.length === 0) {
    await time.pass(10);
    held = apply();
  }
  const { usedBytes } = disk;
  void raft.snapshot().error();
  await time.pass(1000);
  expect(raft.status().refusesCommands).toBe(false);
  expect(disk.usedBytes).toBe(usedBytes);
  const refusal = await time.result(held, 70_000);
  expect(refusal?.message).toContain('wait for the log file to shrink');
  await time.result(leader.stop(), 1000);
});

/** Has a follower miss a state of 640 KiB, which fits its disk only without the free pages. */
async function strandFollower(blocker: string | null) {
  const disks = [0, 1, 2].map(() => new PagedDisk(500 * KIB));
  const cluster = await startOnDisks(disks, { maxLogBytes: 32 * KIB });
  const { nodes, leader, others, diskOf, send, time } = cluster;
  const [follower] = others;
  const disk = follower && diskOf(follower);
  if (!follower || !(disk instanceof PagedDisk)) throw new Error('there is no follower');
  disk.blocker = blocker;
  for (const other of disks) if (other !== disk) other.totalBytes = 8 * MIB;
  nodes.isolate(follower);
  await time.pass(1000);
  await send(Add, 40, LARGE);
  await time.result(leader.raft.snapshot());
  nodes.connect();
  return { ...cluster, follower, disk };
}

it('shrinks a follower to make space for the snapshot of its leader', async () => {
  const { follower, disk, time } = await strandFollower(null);
  await time.until(() => fsmOf(follower).count === 40);
  expect(disk.pauses).toHaveLength(1);
});

it('reports what a follower lacks for that snapshot, until it has the space', async () => {
  const { follower, disk, time } = await strandFollower('data.mdb is a symbolic link');
  await time.until(() => follower.raft.status().missingDiskBytes > 0);
  const { missingDiskBytes, blockedShrink } = follower.raft.status();
  expect(blockedShrink?.reason).toBe('data.mdb is a symbolic link');
  expect(missingDiskBytes).toBeGreaterThan(100 * KIB);
  disk.totalBytes *= 2;
  await time.until(() => fsmOf(follower).count === 40);
  await time.pass(2000);
  expect(follower.raft.status().missingDiskBytes).toBe(0);
});
