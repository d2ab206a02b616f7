import { type Random, randomInteger } from '../../../../internal/random.ts';
import { hasVote } from '../../../../raft/configuration.ts';
import { flood, isolate } from '../../../../testing/sim/faults/inject-fault.ts';
import { RaftTriggers } from '../../../../testing/sim/faults/triggers.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

/** Slow enough that requests from several leaders arrive during one write. */
const SLOW_DISK = { minSyncMs: 30, maxSyncMs: 60 };

/**
 * Two servers repeatedly transfer leadership to each other. The third is a non-voter with a slow
 * disk, so it handles entries from several terms in one step.
 */
export function transferPastASlowDisk(cluster: SupervisedCluster): void {
  const { nodes } = cluster;
  const [slow, ...fast] = nodes;
  const transfer = (): void => {
    const leader = nodes.find(({ isLeader }) => isLeader);
    const to = fast.find((node) => node !== leader);
    if (slow === undefined || leader === undefined || to === undefined) return;
    if (leader !== slow) for (const disk of slow.disks) disk.speed = SLOW_DISK;
    leader.process?.deliver(0, () => {
      const { raft } = leader;
      if (raft === null) return;
      const members = raft.getConfiguration().configuration();
      if (leader !== slow && hasVote(members, slow.id))
        raft.demoteVoter(slow.id, 0, { unchecked: true });
      else raft.leadershipTransferToServer(to.id, to.address);
    });
  };
  for (let atMs = 405; atMs < 1900; atMs += 200) cluster.later(atMs, transfer);
}

/**
 * Transfers leadership back and forth while commands arrive faster than they are applied, so that a
 * server is re-elected with calls from its previous term still pending.
 */
export function transferBackAndForth(cluster: SupervisedCluster): void {
  const pair = cluster.nodes.slice(0, 2);
  for (let atMs = 600; atMs < 1300; atMs += 100) {
    cluster.later(atMs, () => {
      const leader = cluster.newestLeader();
      const target = pair.find((node) => node !== leader);
      if (leader === undefined || target === undefined) return;
      flood(leader, 30, `backlog${atMs}.`);
      const { id, address } = target;
      leader.process?.deliver(30, () => leader.raft?.leadershipTransferToServer(id, address));
    });
  }
}

/**
 * Isolates the leader mid-transfer, before it learns of the new leader. It considers itself leader
 * until its lease expires. Runs three times.
 */
export function replaceLeaderUnnoticed(cluster: SupervisedCluster, random: Random): void {
  replaceLeader(cluster, random, () => {});
}

/** Like `replaceLeaderUnnoticed`, but also pauses the leader and resumes it within its lease. */
export function replacePausedLeader(cluster: SupervisedCluster, random: Random): void {
  replaceLeader(cluster, random, ({ process }) => {
    process?.pause();
    cluster.later(120, () => process?.resume());
  });
}

function replaceLeader(
  cluster: SupervisedCluster,
  random: Random,
  then: (leader: SimNode) => void,
): void {
  const { network } = cluster.world;
  for (const round of [1, 2, 3]) {
    cluster.later(500 * round, () => {
      const leader = cluster.someLeader(random);
      if (leader === undefined) return;
      leader.process?.deliver(0, () => leader.raft?.leadershipTransfer());
      cluster.later(randomInteger(random, 2, 8), () => {
        isolate(cluster, leader);
        then(leader);
      });
      cluster.later(400, () => network.heal());
    });
  }
}

/**
 * Drops a transfer target's vote requests, so that the transfer fails and the leader stays in
 * office. Runs three times.
 */
export function muteTransferTarget(cluster: SupervisedCluster, random: Random): void {
  const { network, checker } = cluster.world;
  const moments = new RaftTriggers(checker);
  for (const round of [1, 2, 3]) {
    cluster.later(500 * round, () => {
      const leader = cluster.someLeader(random);
      leader?.process?.deliver(0, () => leader.raft?.leadershipTransfer());
      moments.wait('RequestVoteRequest', 1, ({ node }) => {
        if (cluster.faultsHaveEnded) return;
        for (const { address } of cluster.nodes) network.cut(node.address, address);
        cluster.later(400, () => network.heal());
      });
    });
  }
}
