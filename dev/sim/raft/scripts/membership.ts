import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { RaftNode } from '../../../../raft/node.ts';
import { isVoter } from '../../../../testing/sim/checker/reference-rules.ts';
import { flood, isolate, partition } from '../../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { runOnLeader } from './run-on-leader.ts';

/**
 * Adds two voters at once and then demotes both, three times. Each catches up while the other does,
 * or while the configuration that adds the other is uncommitted.
 */
export function joinTogether(cluster: SupervisedCluster, random: Random): void {
  const spares = cluster.nodes.slice(-2);
  const request = (atMs: number, act: (raft: RaftNode, spare: SimNode) => void): void => {
    cluster.later(atMs, () => {
      runOnLeader(cluster, random, (raft) => {
        for (const spare of spares) act(raft, spare);
      });
    });
  };
  for (const atMs of [500, 1000, 1500]) {
    request(atMs, (raft, { id, address }) => raft.addVoter(id, address));
    request(atMs + 300, (raft, { id }) => raft.demoteVoter(id));
  }
}

/**
 * An isolated leader appends a membership change, which the next leader truncates. Runs three
 * times.
 */
export function orphanChanges(cluster: SupervisedCluster, random: Random): void {
  const { network } = cluster.world;
  const isolateLeader = (): void => {
    const leader = cluster.someLeader(random);
    const other = cluster.nodes.find((node) => node !== leader);
    if (leader === undefined || other === undefined) return;
    isolate(cluster, leader);
    leader.process?.deliver(
      0,
      () => void leader.raft?.demoteVoter(other.id, 0, { unchecked: true }),
    );
    cluster.later(400, () => network.heal());
  };
  for (const atMs of [500, 1000, 1500]) cluster.later(atMs, isolateLeader);
}

/**
 * Partitions the leader together with a non-voter, which stores many entries that are later
 * truncated. Once re-elected, the leader promotes the non-voter, and only one other follower
 * receives the next entries.
 */
export function promoteAfterLoss(cluster: SupervisedCluster, random: Random): void {
  const { network } = cluster.world;
  const when = (condition: () => boolean, act: () => void): void => {
    if (condition()) act();
    else cluster.later(1, () => when(condition, act));
  };
  const request = (node: SimNode | undefined, act: (raft: RaftNode) => void): void =>
    void node?.process?.deliver(0, () => node.raft && act(node.raft));
  const hasVote = ({ id }: SimNode, { raft }: SimNode): boolean =>
    raft !== null && isVoter(raft.getConfiguration().configuration(), id);
  const begin = (leader: SimNode, spare: SimNode): void => {
    const others = cluster.nodes.filter((node) => node !== leader && node !== spare);
    partition(cluster, [leader, spare], others);
    flood(leader, 40, 'orphan');
    const newLeader = (): SimNode | undefined => others.find((node) => node.isLeader);
    const isEqual = (): boolean =>
      new Set(cluster.nodes.map(({ disk }) => disk.durable.lastIndex)).size === 1;
    const { id, address } = leader;
    const promote = (): void => request(leader, (raft) => raft.addVoter(spare.id, spare.address));
    const transferBack = (): void => {
      request(newLeader(), (raft) => raft.leadershipTransferToServer(id, address));
      when(() => leader.isLeader && isEqual(), promote);
    };
    when(
      () => newLeader() !== undefined,
      () => {
        network.heal();
        for (const lost of [leader, spare]) network.reset(lost.address);
        when(() => newLeader() !== undefined && isEqual(), transferBack);
      },
    );
    when(
      () => hasVote(spare, leader),
      () => {
        for (const unreachable of [spare, ...others.slice(1)])
          network.cut(address, unreachable.address);
        flood(leader, 10, 'fresh');
      },
    );
  };
  cluster.later(500, () => {
    const leader = cluster.someLeader(random);
    const spare = cluster.nodes.at(-1);
    if (leader === undefined || spare === undefined) return;
    request(leader, (raft) => raft.addNonvoter(spare.id, spare.address));
    cluster.later(300, () => begin(leader, spare));
  });
}

/**
 * Repeatedly grows a cluster from one voter with unchecked changes, and shrinks it again. A new
 * voter is often unreachable at first, and the leader often crashes around the write of the change.
 */
export function joinUnchecked(cluster: SupervisedCluster, random: Random): void {
  const { network, checker } = cluster.world;
  const add = async (leader: SimNode, raft: RaftNode, joiner: SimNode): Promise<void> => {
    const { id, address } = joiner;
    if (random.next() < 0.7) {
      isolate(cluster, joiner);
      cluster.later(randomInteger(random, 10, 200), () => network.heal());
    }
    if (random.next() < 0.3) {
      const kind = random.next() < 0.5 ? 'kill' : 'power-loss';
      cluster.later(random.next() * 5, () => cluster.crash(leader, kind, 20));
    }
    checker.facts.uncheckedVoters.add(id);
    const future = raft.addVoter(id, address, 0, { unchecked: true });
    const error = await future.error();
    if (error === null) checker.changed(leader, { kind: 'add-voter', id, index: future.index() });
  };
  const change = (leader: SimNode, raft: RaftNode): void => {
    const members = raft.getConfiguration().configuration();
    const voters = cluster.nodes.filter(({ id }) => isVoter(members, id));
    const others = cluster.nodes.filter((node) => !voters.includes(node));
    const isGrowing = voters.length === 1 || random.next() < 0.2;
    const target = oneOf(random, isGrowing ? others : voters);
    if (target === undefined) return;
    if (isGrowing) void add(leader, raft, target);
    else raft.demoteVoter(target.id, 0, { unchecked: true });
  };
  for (let atMs = 300; atMs < 1700; atMs += randomInteger(random, 20, 150)) {
    cluster.later(atMs, () => {
      const leader = cluster.someLeader(random);
      leader?.process?.deliver(0, () => {
        // A paused leader may get here after the faults have ended, and a change injects more.
        if (leader.raft !== null && !cluster.faultsHaveEnded) change(leader, leader.raft);
      });
    });
  }
}
