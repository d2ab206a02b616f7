import type { Random } from '../../../../internal/random.ts';
import { RaftState } from '../../../../raft/state.ts';
import { HEALTHY_NETWORK } from '../../../../testing/sim/network/conditions.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

/** Sets a round-trip time of 40% to 90% of the leader lease, with a little jitter. */
function addLatency(cluster: SupervisedCluster, random: Random): void {
  const { world } = cluster;
  const maxDelayMs = ((0.4 + 0.5 * random.next()) * world.profile.leaseTimeoutMs) / 2;
  const conditions = { ...HEALTHY_NETWORK, minDelayMs: 0.9 * maxDelayMs, maxDelayMs };
  cluster.later(0, () => {
    world.network.conditions = conditions;
  });
}

/**
 * Adds latency to a fault-free network. Every request is answered within the lease, so a leader
 * must not step down unless a newer term has begun.
 */
export function leadFromAfar(cluster: SupervisedCluster, random: Random): void {
  const { checker } = cluster.world;
  addLatency(cluster, random);
  const termsLed = new Map<string, number>();
  checker.watch({
    stepped({ id, raft }) {
      if (raft === null) return;
      const term = raft.currentTerm();
      if (raft.state() === RaftState.Leader) termsLed.set(id, term);
      if (raft.state() !== RaftState.Follower || termsLed.get(id) !== term) return;
      if (cluster.nodes.some((node) => (node.raft?.currentTerm() ?? 0) > term)) return;
      checker.violated('stable-leader', `${id} stepped down in term ${term} without a fault`);
    },
  });
}
