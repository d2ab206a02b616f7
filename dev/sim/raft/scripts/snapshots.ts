import { type Random, randomInteger } from '../../../../internal/random.ts';
import { RaftMoments } from '../../../../testing/sim/faults/moments.ts';
import { flood, isolate } from '../../../../testing/sim/faults/strike.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

/**
 * A follower that was down is sent a snapshot, while its leader takes newer ones. Soon after it has
 * installed it, the follower is cut off for half a second.
 */
export function returnBriefly(cluster: SupervisedCluster): void {
  const { scheduler, network, checker } = cluster.world;
  const moments = new RaftMoments(checker);
  scheduler.schedule(500, () => {
    const follower = cluster.nodes.find(({ isLeader }) => !isLeader);
    if (follower === undefined) return;
    cluster.crash(follower, 'kill', 400);
    moments.wait('InstallSnapshotResponse', 1, () => {
      scheduler.schedule(30, () => isolate(cluster, follower));
      scheduler.schedule(600, () => network.heal());
    });
  });
}

/** The second server comes so late that it needs a snapshot, and is killed while it restores that. */
export function killInFirstRestore(cluster: SupervisedCluster): void {
  const { scheduler } = cluster.world;
  const [, late] = cluster.nodes;
  if (late === undefined) return;
  const watch = (): void => {
    if (late.isRestoring) cluster.crash(late, 'kill', 20);
    else if (scheduler.nowMs < 1500) scheduler.schedule(0.5, watch);
  };
  scheduler.schedule(1, () => cluster.crash(late, 'kill', 700));
  scheduler.schedule(700, watch);
}

/** The state grows to many times the buffers of a transport while a follower is down. */
export function returnToLargeState(cluster: SupervisedCluster): void {
  cluster.world.scheduler.schedule(600, () => {
    const leader = cluster.newestLeader();
    const follower = cluster.nodes.find((node) => node !== leader);
    if (leader === undefined || follower === undefined) return;
    cluster.crash(follower, 'kill', 600);
    flood(leader, 100, 'one-of-many-long-keys');
  });
}

/** Three times the answers of a follower are late: it has more entries than its leader knows. */
export function delayAnswers(cluster: SupervisedCluster, random: Random): void {
  const { scheduler, network } = cluster.world;
  for (const round of [1, 2, 3]) {
    scheduler.schedule(500 * round, () => {
      const leader = cluster.someLeader(random);
      const follower = cluster.nodes.find((node) => node !== leader);
      if (leader === undefined || follower === undefined) return;
      network.stall(follower.address, leader.address, 400);
    });
  }
}

/**
 * Kills a node that has a snapshot whose name is not durable yet, and cuts its power once it has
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
      scheduler.schedule(leaveMs, () => cluster.crash(node, 'power-loss', 20));
    }
    if (scheduler.nowMs < 1700) scheduler.schedule(0.5, watch);
  };
  scheduler.schedule(1, watch);
}
