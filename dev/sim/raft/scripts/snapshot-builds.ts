import { type Random, randomInteger } from '../../../../internal/random.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import {
  RESTART_GRACE_MS,
  type SupervisedCluster,
} from '../../../../testing/sim/world/supervised-cluster.ts';
import { restoreThrough } from './restores.ts';

/**
 * Interferes with nodes that build snapshots almost continuously. The leader's log store lags behind
 * its FSM, user restores cause InstallSnapshot on the followers, and a node shuts down.
 */
export function interruptBuilds(cluster: SupervisedCluster, random: Random): void {
  const { profile } = cluster.world;
  for (const atMs of [300, 400, 500, 600, 700]) {
    cluster.later(atMs, () => {
      const disk = cluster.someLeader(random)?.disk;
      if (disk === undefined) return;
      // The slowdown is brief so that it delays one log write, but not the next snapshot's files.
      disk.speed = { minSyncMs: 55, maxSyncMs: 65 };
      cluster.later(10, () => {
        disk.speed = profile.diskSpeed;
      });
    });
  }
  for (const number of [1, 2]) {
    cluster.later(500 + 300 * number, () => {
      const leader = cluster.someLeader(random);
      if (leader !== undefined) restoreThrough(cluster, leader, number);
    });
  }
  cluster.later(randomInteger(random, 1400, 1600), () => {
    const node = oneOf(random, cluster.nodes);
    if (node === undefined) return;
    node.process?.deliver(0, () => void node.running?.close());
    // Restart the node before the supervisor reports that it stopped without a cause.
    cluster.later(RESTART_GRACE_MS - 1, () => cluster.crash(node, 'kill', 1));
  });
}
