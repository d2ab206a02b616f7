import { type Random, randomInteger } from '../../../../internal/random.ts';
import { hasVote } from '../../../../raft/configuration.ts';
import { RaftMoments } from '../../../../testing/sim/faults/moments.ts';
import { flood, isolate } from '../../../../testing/sim/faults/strike.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

/** So slow that requests of several leaders arrive during one write. */
const SLOW_DISK = { minSyncMs: 30, maxSyncMs: 60 };

/**
 * Two servers transfer the leadership to each other, again and again. The third has a slow
 * disk and no vote, so it handles the entries of several terms in one step.
 */
export function transferPastASlowDisk({ nodes, world }: SupervisedCluster): void {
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
  for (let atMs = 405; atMs < 1900; atMs += 200) world.scheduler.schedule(atMs, transfer);
}

/**
 * The leadership goes back and forth while commands arrive faster than state machines apply them.
 * So a server leads again before it has answered the callers of its last term.
 */
export function transferBackAndForth(cluster: SupervisedCluster): void {
  const { scheduler } = cluster.world;
  const pair = cluster.nodes.slice(0, 2);
  for (let atMs = 600; atMs < 1300; atMs += 100) {
    scheduler.schedule(atMs, () => {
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
 * Three times a leader starts a transfer and is cut off before it hears that another was elected.
 * Until its lease ends it believes that it leads.
 */
export function replaceLeaderUnnoticed(cluster: SupervisedCluster, random: Random): void {
  replaceLeader(cluster, random, () => {});
}

/** The same with a leader that is stopped as well, and runs again before its lease has ended. */
export function replacePausedLeader(cluster: SupervisedCluster, random: Random): void {
  replaceLeader(cluster, random, ({ process }) => {
    process?.pause();
    cluster.world.scheduler.schedule(120, () => process?.resume());
  });
}

function replaceLeader(
  cluster: SupervisedCluster,
  random: Random,
  then: (leader: SimNode) => void,
): void {
  const { scheduler, network } = cluster.world;
  for (const round of [1, 2, 3]) {
    scheduler.schedule(500 * round, () => {
      const leader = cluster.someLeader(random);
      if (leader === undefined) return;
      leader.process?.deliver(0, () => leader.raft?.leadershipTransfer());
      scheduler.schedule(randomInteger(random, 2, 8), () => {
        isolate(cluster, leader);
        then(leader);
      });
      scheduler.schedule(400, () => network.heal());
    });
  }
}

/**
 * Three times a leader starts a transfer, and nobody hears the other server when it asks for votes.
 * It is not elected, and the leader goes on.
 */
export function muteTransferTarget(cluster: SupervisedCluster, random: Random): void {
  const { scheduler, network, checker } = cluster.world;
  const moments = new RaftMoments(checker);
  for (const round of [1, 2, 3]) {
    scheduler.schedule(500 * round, () => {
      const leader = cluster.someLeader(random);
      leader?.process?.deliver(0, () => leader.raft?.leadershipTransfer());
      moments.wait('RequestVoteRequest', 1, ({ node }) => {
        for (const { address } of cluster.nodes) network.cut(node.address, address);
        scheduler.schedule(400, () => network.heal());
      });
    });
  }
}
