import { utf8 } from '../../../../internal/bytes.ts';
import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { RaftNode } from '../../../../raft/node.ts';
import type { DiskImage } from '../../../../testing/sim/disk/disk-image.ts';
import { flood, isolate, partition } from '../../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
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

/**
 * Isolates the leader with many uncommitted entries, while its successor writes others. Either side
 * may compact its log. The successor then transfers leadership, so that the next leader has to
 * search for the last matching entry from the end of its log.
 */
export function divergeLogs(cluster: SupervisedCluster, random: Random): void {
  const { network, profile } = cluster.world;
  const { trailingLogs } = profile;
  const maybeCompact = ({ process, raft }: SimNode): void => {
    if (random.next() < 0.7) process?.deliver(0, () => raft?.snapshot());
  };
  cluster.later(500, () => floodLeader(cluster, trailingLogs, 'shared'));
  cluster.later(700, () => {
    const deposed = cluster.newestLeader();
    if (deposed === undefined) return;
    isolate(cluster, deposed);
    flood(deposed, randomInteger(random, trailingLogs / 2, trailingLogs), 'orphan');
    // The next leader's log may begin before or after the last matching entry.
    const count = trailingLogs + randomInteger(random, -30, 5);
    cluster.later(600, () => floodLeader(cluster, count, 'fresh'));
    cluster.later(750, () => cluster.nodes.forEach(maybeCompact));
    cluster.later(850, () => runOnLeader(cluster, random, (raft) => raft.leadershipTransfer()));
    cluster.later(1100, () => {
      network.heal();
      expectQuickRepair(cluster, deposed);
    });
  });
}

/**
 * Gives a deposed leader the log that Go leaves after it installs a snapshot: the uncommitted
 * entries, a gap, and the entries after the snapshot (hashicorp/raft#697). That server then leads
 * again, and has to catch up a follower that has been down since before those entries.
 */
export function leaveGapInLog(cluster: SupervisedCluster, random: Random): void {
  const { network, profile, scheduler } = cluster.world;
  const reinsertEntries = (node: SimNode, old: DiskImage): void => {
    const { firstIndex, lastIndex, snapshotIndex } = node.disk.visible;
    if (firstIndex <= old.lastIndex + 1 || lastIndex <= snapshotIndex) {
      if (scheduler.nowMs < 2600) cluster.later(5, () => reinsertEntries(node, old));
      return;
    }
    cluster.crash(node, 'kill', 1);
    const image = node.disk.visible.clone();
    const logs = Array.from({ length: old.lastIndex }, (_, at) => old.entry(at + 1) ?? []).flat();
    image.apply({ kind: 'store', logs });
    node.disk.rollBack(image);
    cluster.later(200, () =>
      runOnLeader(cluster, random, (raft) =>
        raft.leadershipTransferToServer(node.id, node.address),
      ),
    );
  };
  cluster.later(500, () => {
    const deposed = cluster.newestLeader();
    const lagging = cluster.nodes.find((node) => node !== deposed);
    if (deposed === undefined || lagging === undefined) return;
    cluster.crash(lagging, 'kill', 2500);
    isolate(cluster, deposed);
    flood(deposed, randomInteger(random, 5, 30), 'orphan');
    cluster.later(600, () => floodLeader(cluster, profile.trailingLogs + 40, 'fresh'));
    cluster.later(850, () => {
      reinsertEntries(deposed, deposed.disk.durable.clone());
      runOnLeader(cluster, random, (raft) => raft.snapshot());
      network.heal();
    });
    cluster.later(900, () => floodLeader(cluster, 5, 'later'));
  });
}

function floodLeader(cluster: SupervisedCluster, count: number, tag: string): void {
  const leader = cluster.newestLeader();
  if (leader !== undefined) flood(leader, count, tag);
}

/** More rejections than a logarithmic search needs in the logs of `divergeLogs`. */
const MAX_REJECTIONS = 12;

/** Checks that a leader repairs the log in few requests, and without a needless snapshot. */
function expectQuickRepair(cluster: SupervisedCluster, follower: SimNode): void {
  const { checker } = cluster.world;
  const rejectionsByTerm = new Map<number, number>();
  checker.watch({
    requestSent({ id, disk }, request, to) {
      if (to !== follower || request.kind !== 'InstallSnapshotRequest') return;
      const { firstIndex } = disk.issued;
      if (disk.issued.termAt(firstIndex) !== follower.disk.durable.termAt(firstIndex)) return;
      const text = `${id} sent a snapshot to ${to.id}, although both have entry ${firstIndex}`;
      checker.violated('log-repair', text);
    },
    replySent(node, _request, reply) {
      if (node !== follower || reply.kind !== 'AppendEntriesResponse' || reply.success) return;
      const count = (rejectionsByTerm.get(reply.term) ?? 0) + 1;
      rejectionsByTerm.set(reply.term, count);
      if (count <= MAX_REJECTIONS) return;
      checker.violated('log-repair', `${node.id} rejected ${count} requests in term ${reply.term}`);
    },
  });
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
