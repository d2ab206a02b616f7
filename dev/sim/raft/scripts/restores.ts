import { type Random, randomInteger } from '../../../../internal/random.ts';
import { flood, isolate, partition } from '../../../../testing/sim/faults/inject-fault.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { type CallLimit, UNLIMITED } from '../clients/calls.ts';
import { newUserState } from '../clients/user-restore.ts';

/**
 * Restores a user snapshot through the leader.
 *
 * @param number a unique ID for the snapshot
 * @param onRequested called with the index it will be restored at
 */
export function restoreThrough(
  { world: { checker } }: SupervisedCluster,
  leader: SimNode,
  number: number,
  onRequested: (index: number) => void = () => {},
  limit: CallLimit = UNLIMITED,
): void {
  leader.process?.deliver(0, async () => {
    if (leader.raft === null) return;
    const { index, restore } = await newUserState(leader.raft, checker, -number);
    restore(limit);
    onRequested(index);
  });
}

/** A client reads the state through a server. */
function readThrough({ world: { checker } }: SupervisedCluster, node: SimNode): void {
  node.process?.deliver(0, async () => {
    const floor = checker.facts.acknowledgedUpTo;
    const error = await node.raft?.readIndex().error();
    if (error === null && node.fsm !== null) checker.read(node, floor, node.fsm.state);
  });
}

/**
 * Isolates the leader as soon as it has restored a user snapshot, so the others continue with the
 * old state. After rejoining and installing their snapshot, the server restarts. Runs twice: first
 * with a delayed restart, then with one before the server has deleted the log following its own
 * snapshot.
 */
export function restoreThenIsolate(cluster: SupervisedCluster, random: Random): void {
  const { scheduler, network } = cluster.world;
  const when = (condition: () => boolean, act: () => void): void => {
    if (condition()) act();
    else if (scheduler.nowMs < 2300) cluster.later(0.5, () => when(condition, act));
  };
  const partitionLeader = (leader: SimNode, index: number, isFirst: boolean): void => {
    const hasMajoritySnapshot = (): boolean => leader.disk.visible.snapshotIndex !== index;
    isolate(cluster, leader);
    cluster.later(400, () => {
      network.heal();
      when(hasMajoritySnapshot, () => {
        const delayMs = isFirst ? randomInteger(random, 20, 150) : 0;
        cluster.later(delayMs, () => cluster.crash(leader, 'kill', 1));
      });
    });
  };
  for (const number of [1, 2]) {
    cluster.later(1000 * number - 500, () => {
      const leader = cluster.someLeader(random);
      if (leader === undefined) return;
      restoreThrough(cluster, leader, number, (index) => {
        const isOver = (): boolean => !leader.isLeader || leader.fsm?.state.index === index;
        when(isOver, () => {
          if (leader.isLeader) partitionLeader(leader, index, number === 1);
        });
      });
    });
  }
}

/**
 * Isolates two successive leaders, each as soon as it has restored a user snapshot. On rejoining,
 * both conflict with the next leader's log. In half the runs the other servers restart first, so
 * that the next leader may not know the commit index.
 */
export function restoreThenIsolateTwoLeaders(cluster: SupervisedCluster, random: Random): void {
  const { network } = cluster.world;
  const partitionLeader = (leader: SimNode, index: number, isLast: boolean): void => {
    if (leader.fsm?.state.index === index) {
      network.heal();
      isolate(cluster, leader);
      if (isLast && random.next() < 0.5) {
        for (const node of cluster.nodes) if (node !== leader) cluster.crash(node, 'kill', 1);
      }
    } else if (leader.isLeader) {
      cluster.later(0.5, () => partitionLeader(leader, index, isLast));
    }
  };
  for (const number of [1, 2]) {
    cluster.later(700 * number - 200, () => {
      const leader = cluster.someLeader(random);
      if (leader === undefined) return;
      restoreThrough(cluster, leader, number, (index) =>
        partitionLeader(leader, index, number === 2),
      );
    });
  }
  cluster.later(1700, () => network.heal());
}

/**
 * Partitions the leader together with one follower as soon as it has restored a user snapshot. The
 * follower installs a snapshot that is never committed, while the majority continues without it.
 */
export function restoreOnMinority(cluster: SupervisedCluster, random: Random): void {
  const { network } = cluster.world;
  const partitionLeader = (leader: SimNode, index: number): void => {
    if (leader.fsm?.state.index === index) {
      partition(cluster, [leader, ...cluster.nodes.filter((node) => node !== leader).slice(0, 1)]);
    } else if (leader.isLeader) cluster.later(0.5, () => partitionLeader(leader, index));
  };
  cluster.later(600, () => {
    const leader = cluster.someLeader(random);
    if (leader !== undefined)
      restoreThrough(cluster, leader, 1, (index) => partitionLeader(leader, index));
  });
  cluster.later(1400, () => network.heal());
}

/**
 * Restores repeatedly during writes, so that all followers receive many snapshots. Two followers
 * have slow disks, so their snapshot data stays buffered while the others receive entries.
 */
export function restoreOften(cluster: SupervisedCluster, random: Random): void {
  const { profile } = cluster.world;
  cluster.later(490, () => {
    const slow = cluster.nodes.filter(({ isLeader }) => !isLeader).slice(0, 2);
    for (const { disk } of slow) disk.speed = { minSyncMs: 15, maxSyncMs: 20 };
    cluster.later(1400, () => {
      for (const { disk } of slow) disk.speed = profile.diskSpeed;
    });
  });
  for (const number of [1, 2, 3, 4]) {
    cluster.later(200 + 300 * number, () => {
      const leader = cluster.someLeader(random);
      if (leader !== undefined) restoreThrough(cluster, leader, number);
    });
  }
}

/** Aborts restores at random stages: while copying, verifying or restoring. */
export function abortRestores(cluster: SupervisedCluster, random: Random): void {
  const { profile } = cluster.world;
  for (const number of [1, 2, 3, 4]) {
    cluster.later(200 + 350 * number, () => {
      const leader = cluster.someLeader(random);
      if (leader === undefined) return;
      const controller = new AbortController();
      const waitMs = random.next() * 2 * profile.restoreMs;
      const abort = () => leader.process?.deliver(waitMs, () => controller.abort());
      restoreThrough(cluster, leader, number, abort, { timeout: 0, signal: controller.signal });
    });
  }
}

/**
 * Restores three times while the leader is applying commands and clients are reading. Reads must
 * not see the new state until a majority has it.
 */
export function readDuringRestores(cluster: SupervisedCluster, random: Random): void {
  for (const number of [1, 2, 3]) {
    cluster.later(500 * number, () => {
      const leader = cluster.someLeader(random);
      if (leader === undefined) return;
      flood(leader, 20, `before${number}.`);
      const restoreAfterMs = randomInteger(random, 1, 40);
      cluster.later(restoreAfterMs, () => restoreThrough(cluster, leader, number));
      for (let afterMs = 0; afterMs < 100; afterMs += 2) {
        cluster.later(afterMs, () => readThrough(cluster, leader));
      }
    });
  }
}

/**
 * Like `readDuringRestores`, while a follower restarts. The leader's disk slows down once it has
 * the snapshot, so the follower can install it before the leader has deleted its old log.
 */
export function restoreOnSlowDisk(cluster: SupervisedCluster, random: Random): void {
  const { scheduler, checker, profile } = cluster.world;
  readDuringRestores(cluster, random);
  for (const number of [1, 2, 3]) {
    cluster.later(500 * number, () => {
      const follower = cluster.nodes.find(({ isLeader }) => !isLeader);
      if (follower !== undefined) cluster.crash(follower, 'kill', randomInteger(random, 40, 80));
    });
  }
  checker.watch({
    writeSynced({ id }, { kind }) {
      const leader = cluster.newestLeader();
      if (leader?.id !== id || kind !== 'snapshot' || scheduler.nowMs > 1700) return;
      const { disk } = leader;
      if (disk.issued.snapshotIndex <= disk.issued.lastIndex) return;
      disk.speed = { minSyncMs: 150, maxSyncMs: 200 };
      cluster.later(100, () => {
        disk.speed = profile.diskSpeed;
      });
    },
  });
}
