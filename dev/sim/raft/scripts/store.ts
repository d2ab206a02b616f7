import { type Random, randomInteger } from '../../../../internal/random.ts';
import { damageEntry } from '../../../../testing/sim/disk/damage.ts';
import type { DiskWrite } from '../../../../testing/sim/disk/disk-image.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { UNLIMITED } from '../clients/calls.ts';
import { newUserState } from '../clients/user-restore.ts';
import { orphanChanges } from './membership.ts';

/** Scripts of this file do nothing later than this, so that their runs end in time. */
const END_MS = 1900;
/** Larger than any offset in a small file of the log. */
const HIGH_INDEX = 3000;
/** How long a crash waits for its kind of write. */
const MAX_WAIT_MS = 100;

/** Kills a server within a write, and cuts its power while it starts again or soon after. */
function crashTwice(
  cluster: SupervisedCluster,
  node: SimNode,
  random: Random,
  done: () => void,
): void {
  const { scheduler } = cluster.world;
  const syncsMs = (count: number): number => random.next() * count * node.disk.speed.maxSyncMs;
  scheduler.schedule(syncsMs(0.5), () => {
    cluster.crash(node, 'kill', 1);
    scheduler.schedule(1 + syncsMs(oneOf(random, [1, 4])), () => {
      cluster.crash(node, 'power-loss', 1);
      scheduler.schedule(30, done);
    });
  });
}

/**
 * Followers crash twice in a row, again and again. What the first process left without a sync is
 * visible to the second, and lost for the third. Each kind of write is as likely as the others.
 */
export function crashWithinWrites(cluster: SupervisedCluster, random: Random): void {
  const { scheduler, checker } = cluster.world;
  let awaited: DiskWrite['kind'] | null = null;
  let sinceMs = 0;
  const next = (): void => {
    awaited = oneOf<DiskWrite['kind']>(random, ['store', 'delete', 'keys']);
    sinceMs = scheduler.nowMs;
  };
  checker.watch({
    writeIssued({ id }, { kind }) {
      if (awaited === null || scheduler.nowMs > END_MS) return;
      if (scheduler.nowMs - sinceMs > MAX_WAIT_MS) next();
      const node = cluster.nodes.find((one) => one.id === id);
      if (kind !== awaited || node === undefined || node.isLeader) return;
      awaited = null;
      crashTwice(cluster, node, random, next);
    },
  });
  scheduler.schedule(600, next);
}

/** The same in a log whose indexes are high, as after weeks: a restore has skipped the low ones. */
export function crashAtHighIndexes(cluster: SupervisedCluster, random: Random): void {
  const { scheduler, checker } = cluster.world;
  scheduler.schedule(450, () => {
    const leader = cluster.newestLeader();
    leader?.process?.deliver(0, async () => {
      if (leader.raft === null) return;
      (await newUserState(leader.raft, checker, -1, HIGH_INDEX)).restore(UNLIMITED);
    });
  });
  crashWithinWrites(cluster, random);
}

/** At the end all servers restart, and so read what they have stored. */
export function restartAll(cluster: SupervisedCluster): void {
  cluster.world.scheduler.schedule(END_MS, () => {
    for (const node of cluster.nodes) cluster.crash(node, 'kill', 1);
  });
}

/** A bit changes in the log of a server, which is killed before it has read that entry again. */
export function restartWithDamage(cluster: SupervisedCluster, random: Random): void {
  cluster.world.scheduler.schedule(randomInteger(random, 700, 1500), () => {
    const node = oneOf(random, cluster.nodes);
    if (node !== undefined && damageEntry(node.disk)) cluster.crash(node, 'kill', 1);
  });
}

/** Servers restart with a log in which configurations were replaced. */
export function restartAfterOrphans(cluster: SupervisedCluster, random: Random): void {
  orphanChanges(cluster, random);
  restartAll(cluster);
}

/**
 * The disk fails while a server keeps a snapshot that it has restored, and a user may ask for
 * another snapshot meanwhile; then the power fails.
 */
export function failToKeepRestores(cluster: SupervisedCluster, random: Random): void {
  const { scheduler, checker } = cluster.world;
  checker.watch({
    restored({ id }, { index }) {
      const node = cluster.nodes.find((one) => one.id === id);
      if (node === undefined || index <= node.disk.issued.lastIndex || node.raft === null) return;
      if (scheduler.nowMs > END_MS - 200) return;
      const { fileFaults } = node.disk;
      if (random.next() < 0.6) fileFaults.plan('sync-fails', randomInteger(random, 1, 2), 2);
      else fileFaults.plan('write-fails', randomInteger(random, 1, 3));
      if (random.next() < 0.5) fileFaults.failRead(oneOf(random, [1, 1, 1, 2, 3, 5, 8]));
      if (random.next() < 0.8) void node.raft.snapshot().error();
      scheduler.schedule(randomInteger(random, 3, 20), () => cluster.crash(node, 'power-loss', 1));
    },
  });
}
