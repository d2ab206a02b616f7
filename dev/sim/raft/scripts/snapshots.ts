import { type Random, randomInteger } from '../../../../internal/random.ts';
import { flood, isolate } from '../../../../testing/sim/faults/inject-fault.ts';
import { RaftTriggers } from '../../../../testing/sim/faults/triggers.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

/**
 * A restarted follower receives a snapshot while the leader takes newer ones. Soon after installing
 * it, the follower is partitioned for half a second.
 */
export function returnBriefly(cluster: SupervisedCluster): void {
  const { network, checker } = cluster.world;
  const moments = new RaftTriggers(checker);
  cluster.later(500, () => {
    const follower = cluster.nodes.find(({ isLeader }) => !isLeader);
    if (follower === undefined) return;
    cluster.crash(follower, 'kill', 400);
    moments.wait('InstallSnapshotResponse', 1, () => {
      cluster.later(30, () => isolate(cluster, follower));
      cluster.later(600, () => network.heal());
    });
  });
}

/** The second server starts late enough to need a snapshot, and is killed while restoring it. */
export function killInFirstRestore(cluster: SupervisedCluster): void {
  const { scheduler } = cluster.world;
  const [, late] = cluster.nodes;
  if (late === undefined) return;
  const watch = (): void => {
    if (late.isRestoring) cluster.crash(late, 'kill', 20);
    else if (scheduler.nowMs < 1500) cluster.later(0.5, watch);
  };
  cluster.later(1, () => cluster.crash(late, 'kill', 700));
  cluster.later(700, watch);
}

/** Grows the state to many times the transport's buffer size while a follower is down. */
export function returnToLargeState(cluster: SupervisedCluster): void {
  cluster.later(600, () => {
    const leader = cluster.newestLeader();
    const follower = cluster.nodes.find((node) => node !== leader);
    if (leader === undefined || follower === undefined) return;
    cluster.crash(follower, 'kill', 600);
    flood(leader, 100, 'one-of-many-long-keys');
  });
}

/** Delays a follower's responses three times, so that it has more entries than the leader knows. */
export function delayResponses(cluster: SupervisedCluster, random: Random): void {
  const { network } = cluster.world;
  for (const round of [1, 2, 3]) {
    cluster.later(500 * round, () => {
      const leader = cluster.someLeader(random);
      const follower = cluster.nodes.find((node) => node !== leader);
      if (leader === undefined || follower === undefined) return;
      network.stall(follower.address, leader.address, 400);
    });
  }
}

/**
 * Kills a node before its snapshot's directory entry is durable, then cuts its power once it has
 * restarted and relies on that snapshot.
 */
export function loseSnapshotNames(cluster: SupervisedCluster, random: Random): void {
  const { scheduler } = cluster.world;
  const watch = (): void => {
    for (const node of cluster.nodes) {
      const { visible, durable } = node.disk;
      if (node.process === null || visible.snapshotIndex <= durable.lastIndex) continue;
      if (visible.snapshotIndex === durable.snapshotIndex) continue;
      cluster.crash(node, 'kill', 1);
      const leaveMs = randomInteger(random, 60, 200);
      cluster.later(leaveMs, () => cluster.crash(node, 'power-loss', 20));
    }
    if (scheduler.nowMs < 1700) cluster.later(0.5, watch);
  };
  cluster.later(1, watch);
}
