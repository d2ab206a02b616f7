import { describe, expect, it } from 'vitest';
import {
  type ClusterWithLeader,
  firstOf,
  startWithLeader,
} from '../../../dev/fixtures/behavior.ts';
import type { TestNode } from '../../../dev/fixtures/runtime.ts';
import { startSteadyWriter } from '../../../dev/fixtures/steady-client.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ErrLeadershipLost } from '../../errors.ts';
import { RaftState } from '../../state.ts';

// The corresponding hashicorp fuzz tests call RemovePeer and ignore its rejection under protocol
// version 3, so they never actually remove a server.

/** Asserts that `nodes` applied the same commands exactly once, including all acknowledged ones. */
async function expectConsistent(
  cluster: ClusterWithLeader,
  nodes: readonly TestNode[],
  acknowledged: readonly string[],
) {
  const longest = () => Math.max(...nodes.map(({ applied }) => applied.length));
  await cluster.nodes.waitForConvergence(longest(), nodes);
  const [{ applied }] = firstOf(nodes, 1);
  expect(new Set(applied).size).toBe(applied.length);
  expect(applied).toEqual(expect.arrayContaining([...acknowledged]));
  expect(acknowledged.length).toBeGreaterThan(100);
}

async function join(cluster: ClusterWithLeader, count: number): Promise<TestNode[]> {
  const joined: TestNode[] = [];
  for (let i = 0; i < count; i += 1) {
    const node = cluster.nodes.add();
    cluster.nodes.connect();
    await node.start();
    await cluster.time.result(cluster.raft.addVoter(node.id, node.address));
    joined.push(node);
  }
  return joined;
}

function idsOf({ raft }: TestNode): string[] {
  return raft
    .getConfiguration()
    .configuration()
    .servers.map(({ id }) => id);
}

describe('a cluster undergoing membership changes', () => {
  // Go: fuzzy/TestRaft_AddMembership, fuzzy/TestRaft_AddRemoveNodesNotLeader
  it('loses no writes when two servers join and two leave', async () => {
    const cluster = await startWithLeader(3);
    const { nodes, time, leader, raft, others } = cluster;
    const writes = startSteadyWriter(cluster.nodes);
    await time.pass(300);
    const joined = await join(cluster, 2);
    expect(idsOf(leader)).toEqual(['a', 'b', 'c', 'd', 'e']);
    await time.pass(300);
    for (const { id } of others) await time.result(raft.removeServer(id));
    await time.pass(300);
    await writes.stop();
    const rest = [leader, ...joined];
    expect(rest.map(idsOf)).toEqual(rest.map(() => rest.map(({ id }) => id).sort()));
    expect(await nodes.leader(rest)).toBe(leader);
    await expectConsistent(cluster, rest, writes.acknowledged);
    await nodes.close();
  });

  // Go: fuzzy/TestRaft_RemoveLeader
  it('loses no writes when the leader of five servers is removed', async () => {
    const cluster = await startWithLeader(5, { config: { shutdownOnRemove: false } });
    const { nodes, time, leader, raft, others } = cluster;
    const writes = startSteadyWriter(cluster.nodes);
    await time.pass(300);
    await time.result(raft.removeServer(leader.id));
    const next = await nodes.leader(others);
    await time.pass(500);
    await writes.stop();
    expect(idsOf(next)).toEqual(others.map(({ id }) => id));
    expect(leader.isLeader).toBe(false);
    await expectConsistent(cluster, others, writes.acknowledged);
    await nodes.close();
  });

  it('keeps replicating to a demoted leader', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    expect(await time.error(raft.demoteVoter(leader.id))).toBeNull();
    const next = await nodes.leader(others);
    await time.result(next.raft.apply(utf8('afterward')));
    await nodes.waitForConvergence(1);
    expect([raft.state(), raft.fatal]).toEqual([RaftState.Follower, null]);
    expect(leader.lines).toContain('info: demoted ourself, transitioning to follower');
    // Once promoted, it can become the leader again.
    await time.result(next.raft.addVoter(leader.id, leader.address));
    const back = next.raft.leadershipTransferToServer(leader.id, leader.address);
    expect(await time.error(back)).toBeNull();
    expect(await nodes.leader()).toBe(leader);
    await nodes.close();
  });

  it.each(['demoteVoter', 'removeServer'] as const)(
    'discards an uncommitted %s that a partitioned leader called on itself',
    async (change) => {
      const { nodes, time, leader, raft, others } = await startWithLeader(3);
      nodes.isolate(leader);
      const changed = raft[change](leader.id, 0, { unchecked: true });
      expect(await time.error(changed)).toEqual(ErrLeadershipLost);
      const next = await nodes.leader(others);
      await time.result(next.raft.apply(utf8('afterward')));
      nodes.connect();
      await nodes.waitForConvergence(1);
      expect([raft.state(), raft.fatal]).toEqual([RaftState.Follower, null]);
      const back = next.raft.leadershipTransferToServer(leader.id, leader.address);
      expect(await time.error(back)).toBeNull();
      await nodes.close();
    },
  );

  // Go: fuzzy/TestRaft_RemovePartitionedNode
  it('holds no election when a server removed during a partition reconnects', async () => {
    const cluster = await startWithLeader(5);
    const { nodes, time, leader, raft, others } = cluster;
    const [gone, ...staying] = others;
    if (gone === undefined) throw new Error('expected a follower');
    const writes = startSteadyWriter(cluster.nodes);
    await time.pass(300);
    nodes.isolate(gone);
    await time.result(raft.removeServer(gone.id));
    const term = raft.currentTerm();
    await time.pass(3000);
    nodes.connect();
    await time.pass(10_000);
    await writes.stop();
    const rest = [leader, ...staying];
    expect([leader.isLeader, raft.currentTerm()]).toEqual([true, term]);
    await expectConsistent(cluster, rest, writes.acknowledged);
    expect(gone.applied.length).toBeLessThan(leader.applied.length);
    await nodes.close();
  });
});
