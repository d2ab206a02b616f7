import { utf8 } from '../../../../internal/bytes.ts';
import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { RaftNode } from '../../../../raft/node.ts';
import { isVoter } from '../../../../testing/sim/checker/plain-rules.ts';
import { Moments } from '../../../../testing/sim/faults/moments.ts';
import { flood, isolate, partition } from '../../../../testing/sim/faults/strike.ts';
import type { SimCluster } from '../../../../testing/sim/world/cluster.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';

/**
 * Three times the leader is cut off just as it gets many commands, which nobody else will ever see;
 * it comes back when the others have gone on without it.
 */
export function orphanLongSuffixes(cluster: SimCluster, random: Random): void {
  const { scheduler, network } = cluster.world;
  const cutOff = (round: number): void => {
    const leader = cluster.someLeader(random);
    if (leader === undefined) return;
    isolate(cluster, leader);
    const orphans = randomInteger(random, 5, 80);
    flood(leader, orphans, `orphan${round}`);
    scheduler.schedule(400, () => network.heal());
  };
  for (const round of [1, 2, 3]) scheduler.schedule(500 * round, () => cutOff(round));
}

/**
 * Two servers are cut off, and all others restarted, so that nothing is in memory. Then the one
 * comes back and is fed from the disk, and while it is, the other brings the newer term in which it
 * has been campaigning: the leader is deposed while it reads.
 */
export function deposeWhileReading(cluster: SimCluster, random: Random): void {
  const { scheduler, network } = cluster.world;
  const act = (): void => {
    const [hungry, rival] = cluster.nodes.filter(({ isLeader }) => !isLeader);
    if (hungry === undefined || rival === undefined) return;
    isolate(cluster, hungry);
    isolate(cluster, rival);
    scheduler.schedule(400, () => {
      const others = cluster.nodes.filter((node) => node !== hungry && node !== rival);
      for (const node of others) cluster.crash(node, 'kill', 1);
    });
    scheduler.schedule(900, () => {
      network.heal();
      isolate(cluster, rival);
    });
    scheduler.schedule(900 + randomInteger(random, 20, 200), () => network.heal());
  };
  for (const round of [0, 1, 2]) scheduler.schedule(400 + 1200 * round, act);
}

/**
 * A leader transfers its leadership to a follower that is stopped, and goes on long after that has
 * failed.
 */
export function transferToStopped(cluster: SimCluster, random: Random): void {
  const { scheduler } = cluster.world;
  scheduler.schedule(800, () => {
    const leader = cluster.someLeader(random);
    const target = cluster.nodes.find((node) => node !== leader);
    if (leader === undefined || target === undefined) return;
    const { id, address } = target;
    target.process?.pause();
    leader.process?.deliver(0, () => leader.raft?.leadershipTransferToServer(id, address));
    scheduler.schedule(4000, () => target.process?.resume());
  });
}

/** A follower comes back while clients write, and needs a snapshot. */
export function returnToManyWrites(cluster: SimCluster): void {
  const { scheduler, network } = cluster.world;
  scheduler.schedule(800, () => {
    const away = cluster.nodes.find(({ isLeader }) => !isLeader);
    if (away !== undefined) isolate(cluster, away);
  });
  scheduler.schedule(1800, () => network.heal());
}

/**
 * A follower that was down is sent a snapshot, while its leader takes newer ones. Soon after it has
 * installed it, the follower is cut off for half a second.
 */
export function returnBriefly(cluster: SimCluster): void {
  const { scheduler, network, checker } = cluster.world;
  const moments = new Moments(checker);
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

/** The state grows to many times the buffers of a transport while a follower is down. */
export function returnToLargeState(cluster: SimCluster): void {
  cluster.world.scheduler.schedule(600, () => {
    const leader = cluster.newestLeader();
    const follower = cluster.nodes.find((node) => node !== leader);
    if (leader === undefined || follower === undefined) return;
    cluster.crash(follower, 'kill', 600);
    flood(leader, 100, 'one-of-many-long-keys');
  });
}

/** Three times the answers of a follower are late: it has more entries than its leader knows. */
export function delayAnswers(cluster: SimCluster, random: Random): void {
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

/** Asks a leader for something, if there is one. */
function askLeader(cluster: SimCluster, random: Random, act: (raft: RaftNode) => void): void {
  const leader = cluster.someLeader(random);
  leader?.process?.deliver(0, () => leader.raft && act(leader.raft));
}

/** A server is to become a voter while clients write, and needs a snapshot. */
export function joinManyWrites(cluster: SimCluster, random: Random): void {
  const spare = cluster.nodes.at(-1);
  if (spare === undefined) return;
  const { id, address } = spare;
  cluster.world.scheduler.schedule(1500, () =>
    askLeader(cluster, random, (raft) => raft.addVoter(id, address)),
  );
}

/**
 * Three times two servers are to become voters at once: each catches up while the other does, or
 * while the configuration with the other one is not committed yet. Then both lose their votes.
 */
export function joinTogether(cluster: SimCluster, random: Random): void {
  const { scheduler } = cluster.world;
  const spares = cluster.nodes.slice(-2);
  const ask = (atMs: number, act: (raft: RaftNode, spare: SimNode) => void): void => {
    scheduler.schedule(atMs, () => {
      askLeader(cluster, random, (raft) => {
        for (const spare of spares) act(raft, spare);
      });
    });
  };
  for (const atMs of [500, 1000, 1500]) {
    ask(atMs, (raft, { id, address }) => raft.addVoter(id, address));
    ask(atMs + 300, (raft, { id }) => raft.demoteVoter(id));
  }
}

/** Three times a leader that is cut off changes the members, and the next one deletes that. */
export function orphanChanges(cluster: SimCluster, random: Random): void {
  const { scheduler, network } = cluster.world;
  const cutOff = (): void => {
    const leader = cluster.someLeader(random);
    const other = cluster.nodes.find((node) => node !== leader);
    if (leader === undefined || other === undefined) return;
    isolate(cluster, leader);
    leader.process?.deliver(0, () => void leader.raft?.demoteVoter(other.id));
    scheduler.schedule(400, () => network.heal());
  };
  for (const atMs of [500, 1000, 1500]) scheduler.schedule(atMs, cutOff);
}

/** Cuts the leader off for good. */
export function isolateTheLeader(cluster: SimCluster, random: Random): void {
  cluster.world.scheduler.schedule(600, () => {
    const leader = cluster.someLeader(random);
    if (leader !== undefined) isolate(cluster, leader);
  });
}

/** Whatever the leader sends arrives, most of it later than its lease lasts. */
export function slowDownTheLeader(cluster: SimCluster, random: Random): void {
  const { scheduler, network } = cluster.world;
  scheduler.schedule(600, () => {
    const leader = cluster.someLeader(random);
    if (leader === undefined) return;
    for (const { address } of cluster.nodes) network.slowDown(leader.address, address, 100);
  });
}

/** The disk of the leader never answers again. */
export function hangTheLeader(cluster: SimCluster, random: Random): void {
  cluster.world.scheduler.schedule(500, () => {
    const leader = cluster.someLeader(random);
    if (leader !== undefined) leader.disk.nextFault = 'hang';
  });
}

/**
 * Isolates the leader with one follower, whose replies are delayed. Meanwhile the others elect a
 * leader, both lose their uncommitted entries, and the old leader is elected again. Then the old
 * replies arrive, about entries that the follower no longer has.
 */
export function answerLate(cluster: SimCluster, random: Random): void {
  const { scheduler, network } = cluster.world;
  scheduler.schedule(600, () => {
    const leader = cluster.someLeader(random);
    if (leader === undefined) return;
    const [partner, ...others] = cluster.nodes.filter((node) => node !== leader);
    if (partner === undefined) return;
    partition(cluster, [leader, partner], others);
    network.reset(leader.address);
    network.stall(partner.address, leader.address, 520);
    flood(leader, 40, 'orphan');
    scheduler.schedule(320, () => network.heal());
    scheduler.schedule(400, () => {
      const present = cluster.someLeader(random);
      const { id, address } = leader;
      present?.process?.deliver(0, () => present.raft?.leadershipTransferToServer(id, address));
    });
    scheduler.schedule(480, () => {
      for (const deaf of cluster.nodes) {
        if (deaf !== leader && deaf !== others[0]) network.cut(leader.address, deaf.address);
      }
      flood(leader, 60, 'fresh');
    });
    scheduler.schedule(900, () => network.heal());
  });
}

/**
 * The leader is cut off with a server that has no vote, which stores many entries that are lost
 * afterwards. When the same server leads again, it gives the other one a vote, and only one more
 * follower gets the next entries.
 */
export function promoteAfterLoss(cluster: SimCluster, random: Random): void {
  const { scheduler, network } = cluster.world;
  const when = (isSo: () => boolean, act: () => void): void => {
    if (isSo()) act();
    else scheduler.schedule(1, () => when(isSo, act));
  };
  const ask = (node: SimNode | undefined, act: (raft: RaftNode) => void): void =>
    void node?.process?.deliver(0, () => node.raft && act(node.raft));
  const hasVote = ({ id }: SimNode, { raft }: SimNode): boolean =>
    raft !== null && isVoter(raft.getConfiguration().configuration(), id);
  const begin = (leader: SimNode, spare: SimNode): void => {
    const others = cluster.nodes.filter((node) => node !== leader && node !== spare);
    partition(cluster, [leader, spare], others);
    flood(leader, 40, 'orphan');
    const another = (): SimNode | undefined => others.find((node) => node.isLeader);
    const isEqual = (): boolean =>
      new Set(cluster.nodes.map(({ disk }) => disk.durable.lastIndex)).size === 1;
    const { id, address } = leader;
    const promote = (): void => ask(leader, (raft) => raft.addVoter(spare.id, spare.address));
    const giveBack = (): void => {
      ask(another(), (raft) => raft.leadershipTransferToServer(id, address));
      when(() => leader.isLeader && isEqual(), promote);
    };
    when(
      () => another() !== undefined,
      () => {
        network.heal();
        for (const lost of [leader, spare]) network.reset(lost.address);
        when(() => another() !== undefined && isEqual(), giveBack);
      },
    );
    when(
      () => hasVote(spare, leader),
      () => {
        for (const deaf of [spare, ...others.slice(1)]) network.cut(address, deaf.address);
        flood(leader, 10, 'fresh');
      },
    );
  };
  scheduler.schedule(500, () => {
    const [leader, spare] = [cluster.someLeader(random), cluster.nodes.at(-1)];
    if (leader === undefined || spare === undefined) return;
    ask(leader, (raft) => raft.addNonvoter(spare.id, spare.address));
    scheduler.schedule(300, () => begin(leader, spare));
  });
}

/**
 * Three times a leader starts a transfer and is cut off before it hears that another was elected.
 * Until its lease ends it believes that it leads.
 */
export function replaceLeaderUnnoticed(cluster: SimCluster, random: Random): void {
  replaceLeader(cluster, random, () => {});
}

/** The same with a leader that is stopped as well, and runs again before its lease has ended. */
export function replacePausedLeader(cluster: SimCluster, random: Random): void {
  replaceLeader(cluster, random, ({ process }) => {
    process?.pause();
    cluster.world.scheduler.schedule(120, () => process?.resume());
  });
}

function replaceLeader(cluster: SimCluster, random: Random, then: (leader: SimNode) => void): void {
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
 * Kills a node that has a snapshot whose name is not durable yet, and cuts its power once it has
 * restarted and relies on that snapshot.
 */
export function loseSnapshotNames(cluster: SimCluster, random: Random): void {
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

/**
 * Three times a leader starts a transfer, and nobody hears the other server when it asks for votes.
 * It is not elected, and the leader goes on.
 */
export function muteTransferTarget(cluster: SimCluster, random: Random): void {
  const { scheduler, network, checker } = cluster.world;
  const moments = new Moments(checker);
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

/**
 * A server without a vote sleeps while the leader changes, and finds the entries of both leaders
 * when it wakes up. Or its disk is slow meanwhile, so that they wait together for the next write.
 */
export function sleepThroughElections(cluster: SimCluster, random: Random): void {
  const { scheduler } = cluster.world;
  const spare = cluster.nodes.at(-1);
  const ask = (act: (raft: RaftNode) => void): void => askLeader(cluster, random, act);
  if (spare === undefined) return;
  const { id, address } = spare;
  scheduler.schedule(500, () => ask((raft) => raft.addNonvoter(id, address)));
  for (let atMs = 700; atMs < 1900; atMs += 200) {
    scheduler.schedule(atMs, () => {
      const write = (): void => ask((raft) => raft.apply(utf8(`asleep${scheduler.nowMs}=1`)));
      if (random.next() < 0.5) spare.process?.pause();
      else spare.disk.speed = { minSyncMs: 60, maxSyncMs: 80 };
      write();
      scheduler.schedule(5, write);
      scheduler.schedule(10, () => ask((raft) => raft.leadershipTransfer()));
      scheduler.schedule(50, () => {
        spare.process?.resume();
        spare.disk.speed = cluster.world.profile.diskSpeed;
      });
    });
  }
}

/** Each time a cluster gets a command, its neighbour in the same process gets another one. */
export function writeToNeighbours(cluster: SimCluster, random: Random): void {
  const { scheduler, neighbours } = cluster.world;
  const groups = neighbours == null ? [cluster] : [cluster, neighbours];
  for (let atMs = 700; atMs < 1900; atMs += 50) {
    scheduler.schedule(atMs, () => {
      for (const group of groups) {
        const leader = group.someLeader(random);
        if (leader !== undefined) flood(leader, 1, `${leader.address}.${atMs}.`);
      }
    });
  }
}
