import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { DiskImage } from '../../../../testing/sim/disk/disk-image.ts';
import { flood } from '../../../../testing/sim/faults/inject-fault.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

/** How long the load lasts in a run with {@link wipeInitialVoter}. */
export const WIPE_RUN_MS = 4000;

/** Kills a node and restarts it from an older disk image. */
function rollBackDisk(cluster: SupervisedCluster, node: SimNode, image: DiskImage): void {
  node.crash('kill');
  node.disk.rollBack(image);
  cluster.later(1, () => node.start());
}

/**
 * Rolls the leader's disk back to before its election, once all other servers have every entry. It
 * then requests votes for a term it has already won.
 */
export function rollBackLeader(cluster: SupervisedCluster, _random: Random): void {
  const { scheduler } = cluster.world;
  const images = new Map<SimNode, Map<number, DiskImage>>();
  const watch = (): void => {
    for (const node of cluster.nodes) {
      const { durable } = node.disk;
      const byTerm = images.get(node) ?? new Map<number, DiskImage>();
      if (!node.isLeader) byTerm.set(durable.number('CurrentTerm'), durable.clone());
      images.set(node, byTerm);
    }
    const leader = cluster.newestLeader();
    const term = leader?.raft?.currentTerm() ?? 0;
    const image = leader && images.get(leader)?.get(term - 1);
    const ends = new Set(cluster.nodes.map(({ disk }) => disk.durable.lastIndex));
    const isLate = scheduler.nowMs > 500 && ends.size === 1;
    if (isLate && leader !== undefined && image?.snapshotIndex === 0)
      rollBackDisk(cluster, leader, image);
    else if (scheduler.nowMs < 1500) cluster.later(1, watch);
  };
  cluster.later(1, watch);
}

/**
 * In a five-server cluster with three slow disks, only the leader and one follower store new
 * entries. That follower then loses them in a rollback and is slow to catch up. So when a third
 * server acknowledges them, they are on only two disks.
 */
export function loseAcknowledgedEntries(cluster: SupervisedCluster, random: Random): void {
  const { scheduler } = cluster.world;
  cluster.later(700, () => {
    const leader = cluster.newestLeader();
    const [rolledBack, third, ...slow] = cluster.nodes.filter((node) => node !== leader);
    if (leader === undefined || rolledBack === undefined || third === undefined) return;
    const image = rolledBack.disk.durable.clone();
    third.disk.speed = { minSyncMs: 400, maxSyncMs: 400 };
    for (const { disk } of slow) disk.speed = { minSyncMs: 1200, maxSyncMs: 1200 };
    flood(leader, 5, 'new');
    cluster.later(randomInteger(random, 20, 40), () => {
      // If a third disk had one of the entries, an in-flight response would commit it.
      if ([third, ...slow].some(({ disk }) => disk.durable.lastIndex > image.lastIndex)) return;
      rollBackDisk(cluster, rolledBack, image);
      // Wait for startup, which writes to disk: the follower must report its loss to the leader.
      const slowDown = (): void => {
        if (rolledBack.raft !== null) rolledBack.disk.speed = { minSyncMs: 1200, maxSyncMs: 1200 };
        else if (scheduler.nowMs < 1000) cluster.later(1, slowDown);
      };
      cluster.later(15, slowDown);
    });
  });
}

/**
 * Grows a long-running single-server cluster to three, then wipes the initial voter's disk. That
 * server is partitioned once it has recovered only the log prefix in which it was the sole member.
 */
export function wipeInitialVoter(cluster: SupervisedCluster, random: Random): void {
  const { network } = cluster.world;
  const [initialVoter, ...others] = cluster.nodes;
  if (initialVoter === undefined) return;
  others.forEach(({ id, address }, at) => {
    cluster.later(800 + 200 * at, () => {
      const { process, raft } = initialVoter;
      process?.deliver(0, () => raft?.addVoter(id, address, 0, 0));
    });
  });
  const watch = (): void => {
    const { lastIndex } = initialVoter.disk.durable;
    if (lastIndex === 0) cluster.later(1, watch);
    else {
      for (const { address } of others) {
        network.cut(initialVoter.address, address);
        network.cut(address, initialVoter.address);
      }
      if (random.next() < 0.5) cluster.crash(initialVoter, 'kill', 1);
      for (const atMs of [400, 500, 600]) {
        cluster.later(atMs, () => flood(initialVoter, 5, `alone${atMs}`));
      }
      cluster.later(800, () => network.heal());
    }
  };
  const wipe = (): void => {
    // Until all others are members and have the whole log, committed entries would be lost.
    const { lastIndex } = initialVoter.disk.durable;
    const hasAll = ({ raft, disk }: SimNode) =>
      raft?.getConfiguration().configuration().servers.length === cluster.nodes.length &&
      disk.durable.lastIndex >= lastIndex;
    if (!others.every(hasAll)) {
      cluster.later(10, wipe);
      return;
    }
    initialVoter.wipe('kill');
    initialVoter.start();
    watch();
  };
  cluster.later(1400, wipe);
}
