import { describe, expect, it } from 'vitest';
import {
  type ClusterWithLeader,
  firstOf,
  longerTimeouts,
  startWithLeader,
} from '../../../dev/fixtures/behavior.ts';
import type { TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { ObservationData } from '../../observation.ts';

/** Starts recording a node's observations of one kind. */
function observed(node: TestNode, kind: ObservationData['kind']): ObservationData[] {
  const seen: ObservationData[] = [];
  node.raft.registerObserver({
    observe: ({ data }) => {
      if (data.kind === kind) seen.push(data);
      return undefined;
    },
  });
  return seen;
}

/** Restarts a stopped node with the given heartbeat and election timeout. */
async function restart(
  { nodes }: ClusterWithLeader,
  node: TestNode,
  timeout: number,
): Promise<void> {
  node.prepareRestart();
  node.config = { ...node.config, heartbeatTimeout: timeout, electionTimeout: timeout };
  nodes.connect();
  await node.start();
}

describe('a follower that is restarted', () => {
  // Go: TestRaft_FollowerRemovalNoElection
  it('rejoins without an election', async () => {
    const cluster = await startWithLeader(3, { config: longerTimeouts });
    const { nodes, time, leader, raft, others } = cluster;
    const [restarted] = firstOf(others, 1);
    const futures = Array.from({ length: 10 }, (_, i) => raft.apply(utf8(`${i}`)));
    await time.result(Promise.all(futures));
    const term = raft.currentTerm();
    await time.result(restarted.stop());
    await restart(cluster, restarted, 100);
    await time.pass(250);
    expect([leader.isLeader, raft.currentTerm()]).toEqual([true, term]);
    expect(await nodes.leader()).toBe(leader);
    await nodes.waitForConvergence(10);
    for (const node of nodes.nodes) {
      const { servers } = await time.result(node.raft.getConfiguration());
      expect(servers.map(({ id }) => id)).toEqual(['a', 'b', 'c']);
    }
    await nodes.close();
  });

  // Go: TestRaft_RestartFollower_LongInitialHeartbeat
  it.each([
    ['with the same timeouts', 50],
    ['with longer timeouts', 1000],
  ])('causes no leader change after five seconds of downtime, %s', async (_, timeout) => {
    const cluster = await startWithLeader(3);
    const { nodes, time, leader, raft, others } = cluster;
    const [restarted, other] = firstOf(others, 2);
    await time.result(restarted.stop());
    const changes = [leader, other].map((node) => observed(node, 'LeaderObservation'));
    await time.pass(5000);
    const term = raft.currentTerm();
    await restart(cluster, restarted, timeout);
    await time.pass(2000);
    expect([changes, raft.currentTerm(), leader.isLeader]).toEqual([[[], []], term, true]);
    await nodes.close();
  });

  // Go: TestRaft_RestartFollower_LongInitialHeartbeat
  it('uses reloaded timeouts instead of those it started with', async () => {
    const cluster = await startWithLeader(3);
    const { nodes, time, leader, raft, others } = cluster;
    const [restarted] = firstOf(others, 1);
    await time.result(restarted.stop());
    await time.pass(5000);
    await restart(cluster, restarted, 1000);
    await time.pass(2000);
    const voteRequests = others.flatMap((node) => [
      observed(node, 'RequestVoteRequest'),
      observed(node, 'RequestPreVoteRequest'),
    ]);
    for (const node of others) {
      const longer = { heartbeatTimeout: 250, electionTimeout: 250 };
      node.raft.reloadConfig({ ...node.raft.reloadableConfig(), ...longer });
    }
    const term = raft.currentTerm();
    await time.pass(300);
    expect([voteRequests.flat(), leader.isLeader, raft.currentTerm()]).toEqual([[], true, term]);
    nodes.isolate(leader);
    await time.pass(50);
    expect(voteRequests.flat()).toEqual([]);
    await time.pass(600);
    expect(voteRequests.flat().map(({ kind }) => kind)).toContain('RequestVoteRequest');
    expect((await nodes.leader(others)).raft.currentTerm()).toBeGreaterThan(term);
    await nodes.close();
  });
});
