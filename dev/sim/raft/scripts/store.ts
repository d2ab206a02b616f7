import { type Random, randomInteger } from '../../../../internal/random.ts';
import { corruptEntry } from '../../../../testing/sim/disk/corruption.ts';
import type { DiskWrite } from '../../../../testing/sim/disk/disk-image.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { UNLIMITED } from '../clients/calls.ts';
import { newUserState } from '../clients/user-restore.ts';
import { orphanChanges } from './membership.ts';

/** These scripts stop at this time, so that their runs finish on schedule. */
const END_MS = 1900;
/** Larger than any offset in a small WAL segment. */
const HIGH_INDEX = 3000;
/** How long to wait for the chosen kind of write before picking another. */
const MAX_WAIT_MS = 100;

/** Kills a server mid-write, then cuts its power during or soon after the restart. */
function crashTwice(
  cluster: SupervisedCluster,
  node: SimNode,
  random: Random,
  done: () => void,
): void {
  const syncsMs = (count: number): number => random.next() * count * node.disk.speed.maxSyncMs;
  cluster.later(syncsMs(0.5), () => {
    cluster.crash(node, 'kill', 1);
    cluster.later(1 + syncsMs(oneOf(random, [1, 4])), () => {
      cluster.crash(node, 'power-loss', 1);
      cluster.later(30, done);
    });
  });
}

/**
 * Repeatedly crashes followers twice in a row. The first process's unsynced writes are visible to
 * the second but lost to the third. All kinds of write are equally likely to be hit.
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
  cluster.later(600, next);
}

/** Like `crashWithinWrites`, after a restore has advanced the log to high indexes. */
export function crashAtHighIndexes(cluster: SupervisedCluster, random: Random): void {
  const { checker } = cluster.world;
  cluster.later(450, () => {
    const leader = cluster.newestLeader();
    leader?.process?.deliver(0, async () => {
      if (leader.raft === null) return;
      (await newUserState(leader.raft, checker, -1, HIGH_INDEX)).restore(UNLIMITED);
    });
  });
  crashWithinWrites(cluster, random);
}

/** Restarts all servers at the end, forcing them to read back what they stored. */
export function restartAll(cluster: SupervisedCluster): void {
  cluster.later(END_MS, () => {
    for (const node of cluster.nodes) cluster.crash(node, 'kill', 1);
  });
}

/** Flips a bit in a server's log, and kills the server before it rereads that entry. */
export function restartWithCorruption(cluster: SupervisedCluster, random: Random): void {
  cluster.later(randomInteger(random, 700, 1500), () => {
    const node = oneOf(random, cluster.nodes);
    if (node !== undefined && corruptEntry(node.disk)) cluster.crash(node, 'kill', 1);
  });
}

/** Servers restart with a log in which configurations were replaced. */
export function restartAfterOrphans(cluster: SupervisedCluster, random: Random): void {
  orphanChanges(cluster, random);
  restartAll(cluster);
}

/**
 * Fails the disk while a server persists a restored snapshot, possibly with a concurrent snapshot
 * request, then cuts the power.
 */
export function failToPersistRestores(cluster: SupervisedCluster, random: Random): void {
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
      cluster.later(randomInteger(random, 3, 20), () => cluster.crash(node, 'power-loss', 1));
    },
  });
}
