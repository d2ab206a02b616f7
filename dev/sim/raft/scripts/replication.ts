import { utf8 } from '../../../../internal/bytes.ts';
import type { Random } from '../../../../internal/random.ts';
import type { RaftNode } from '../../../../raft/node.ts';
import { flood, partition } from '../../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { runOnLeader } from './run-on-leader.ts';

/** Delays the leader's messages, most of them beyond its lease, without dropping any. */
export function slowDownTheLeader(cluster: SupervisedCluster, random: Random): void {
  const { network } = cluster.world;
  cluster.later(600, () => {
    const leader = cluster.someLeader(random);
    if (leader === undefined) return;
    for (const { address } of cluster.nodes) network.slowDown(leader.address, address, 100);
  });
}

/**
 * Isolates the leader with one follower, whose replies are delayed. Meanwhile the others elect a
 * leader, both lose their uncommitted entries, and the old leader is elected again. Then the old
 * replies arrive, about entries that the follower no longer has.
 */
export function deliverStaleResponses(cluster: SupervisedCluster, random: Random): void {
  const { network } = cluster.world;
  cluster.later(600, () => {
    const leader = cluster.someLeader(random);
    if (leader === undefined) return;
    const [partner, ...others] = cluster.nodes.filter((node) => node !== leader);
    if (partner === undefined) return;
    partition(cluster, [leader, partner], others);
    network.reset(leader.address);
    network.stall(partner.address, leader.address, 520);
    flood(leader, 40, 'orphan');
    cluster.later(320, () => network.heal());
    cluster.later(400, () => {
      const currentLeader = cluster.someLeader(random);
      const { id, address } = leader;
      currentLeader?.process?.deliver(0, () =>
        currentLeader.raft?.leadershipTransferToServer(id, address),
      );
    });
    cluster.later(480, () => {
      for (const unreachable of cluster.nodes) {
        if (unreachable !== leader && unreachable !== others[0])
          network.cut(leader.address, unreachable.address);
      }
      flood(leader, 60, 'fresh');
    });
    cluster.later(900, () => network.heal());
  });
}

/**
 * Pauses a non-voter across a leader change, so that it receives entries from both leaders on
 * resuming. Alternatively slows its disk, so that those entries are batched into one write.
 */
export function pauseDuringElections(cluster: SupervisedCluster, random: Random): void {
  const { scheduler } = cluster.world;
  const spare = cluster.nodes.at(-1);
  const ask = (act: (raft: RaftNode) => void): void => runOnLeader(cluster, random, act);
  if (spare === undefined) return;
  const { id, address } = spare;
  cluster.later(500, () => ask((raft) => raft.addNonvoter(id, address)));
  for (let atMs = 700; atMs < 1900; atMs += 200) {
    cluster.later(atMs, () => {
      const write = (): void => ask((raft) => raft.apply(utf8(`asleep${scheduler.nowMs}=1`)));
      if (random.next() < 0.5) spare.process?.pause();
      else spare.disk.speed = { minSyncMs: 60, maxSyncMs: 80 };
      write();
      cluster.later(5, write);
      cluster.later(10, () => ask((raft) => raft.leadershipTransfer()));
      cluster.later(50, () => {
        spare.process?.resume();
        spare.disk.speed = cluster.world.profile.diskSpeed;
      });
    });
  }
}

/** Writes different commands simultaneously to two clusters in the same process. */
export function writeToNeighbors(cluster: SupervisedCluster, random: Random): void {
  const { neighbors } = cluster;
  for (let atMs = 700; atMs < 1900; atMs += 50) {
    cluster.later(atMs, () => {
      for (const group of [cluster.nodes, neighbors]) {
        const leaders = group.filter(({ isLeader }) => isLeader);
        const leader = oneOf(random, leaders);
        if (leader !== undefined) flood(leader, 1, `${leader.address}.${atMs}.`);
      }
    });
  }
}
