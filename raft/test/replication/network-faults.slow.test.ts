import { describe, expect, it } from 'vitest';
import { leadersOf } from '../../../dev/fixtures/behavior.ts';
import { TestCluster, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { startSteadyWriter, type Writer } from '../../../dev/fixtures/steady-client.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { randomInteger, seededRandom } from '../../../internal/random.ts';

// The scenarios of hashicorp's fuzz tests, with a tenth of the delays: they use 1 s timeouts,
// whereas these nodes use 50 ms. All nodes are voters.

const MANY = 10_000;

/**
 * Asserts that all nodes applied the same commands exactly once, including all acknowledged ones.
 */
async function expectConsistent(
  nodes: TestCluster,
  acknowledged: readonly string[],
): Promise<void> {
  const longest = Math.max(...nodes.nodes.map(({ applied }) => applied.length));
  await nodes.waitForConvergence(longest);
  const applied = nodes.nodes[0]?.applied ?? [];
  expect(new Set(applied).size).toBe(applied.length);
  const known = new Set(applied);
  expect(acknowledged.filter((command) => !known.has(command))).toEqual([]);
}

async function expectWritten(nodes: TestCluster, writes: Writer): Promise<void> {
  await nodes.leader();
  await nodes.time.pass(300);
  await writes.stop();
  await expectConsistent(nodes, writes.acknowledged);
  expect(writes.acknowledged.length).toBeGreaterThan(100);
  expect([...writes.leaders.values()].filter(({ size }) => size > 1)).toEqual([]);
  await nodes.close();
}

/** Delays vote requests to, or replies from, the `slow` nodes by 50 to 100 ms. */
function delayVotes(
  { nodes, time }: TestCluster,
  direction: 'requests' | 'replies',
  slow: readonly TestNode[],
): void {
  const random = seededRandom(1);
  const pause = () =>
    new Promise<void>((resume) => {
      time.scheduler.schedule(randomInteger(random, 50, 100), () => resume());
    });
  const addresses = new Set(slow.map(({ address }) => address));
  for (const { transport } of nodes) {
    const requestVote = transport.requestVote.bind(transport);
    transport.requestVote = async (id, target, request) => {
      if (direction === 'requests' && addresses.has(target)) await pause();
      const reply = await requestVote(id, target, request);
      if (direction === 'replies' && addresses.has(target)) await pause();
      return reply;
    };
  }
}

/** Partitions the leader until another is elected, then heals the partition, `count` times. */
async function forceLeaderChanges(nodes: TestCluster, count: number): Promise<void> {
  for (let i = 0; i < count; i += 1) {
    const leader = await nodes.leader();
    await nodes.time.pass(200);
    nodes.isolate(leader);
    const others = nodes.nodes.filter((node) => node !== leader);
    await nodes.time.until(() => leadersOf(others).length > 0, 'another one leads');
    nodes.connect();
  }
}

/** Submits `count` commands concurrently, and records those that are acknowledged. */
function applyMany({ raft }: TestNode, name: string, count: number, acknowledged: string[]) {
  return Promise.all(
    Array.from({ length: count }, async (_, at) => {
      const command = `${name}-${at}`;
      const error = await raft.apply(utf8(command)).error();
      if (error === null) acknowledged.push(command);
    }),
  );
}

describe('five nodes', () => {
  // Go: fuzzy/TestRaft_NoIssueSanity
  it('apply ten thousand commands', async () => {
    const nodes = await new TestCluster().start(5);
    const acknowledged: string[] = [];
    const leader = await nodes.leader();
    await nodes.time.result(applyMany(leader, 'word', MANY, acknowledged));
    expect(acknowledged).toHaveLength(MANY);
    expect(await nodes.leader()).toBe(leader);
    await expectConsistent(nodes, acknowledged);
    await nodes.close();
  });

  // Go: fuzzy/TestRaft_SlowSendVote
  it('elect a leader despite delayed vote requests to two nodes', async () => {
    const nodes = await new TestCluster().start(5);
    delayVotes(nodes, 'requests', nodes.nodes.slice(0, 2));
    const writes = startSteadyWriter(nodes);
    await forceLeaderChanges(nodes, 5);
    await expectWritten(nodes, writes);
  });

  // Go: fuzzy/TestRaft_SlowRecvVote
  it('elect a leader despite delayed vote responses from three nodes', async () => {
    const nodes = await new TestCluster().start(5);
    delayVotes(nodes, 'replies', nodes.nodes.slice(0, 3));
    const writes = startSteadyWriter(nodes);
    await forceLeaderChanges(nodes, 5);
    await expectWritten(nodes, writes);
  });

  // Go: fuzzy/TestRaft_LeaderPartitions
  it('survive partitions that isolate each leader', async () => {
    const nodes = await new TestCluster().start(5);
    const random = seededRandom(1);
    const writes = startSteadyWriter(nodes);
    await nodes.leader();
    for (let round = 0; round < 10; round += 1) {
      const leaders = leadersOf(nodes.nodes).slice(0, 1);
      const others = nodes.nodes.filter((node) => !leaders.includes(node));
      const group = [...leaders, ...others.slice(0, randomInteger(random, 0, 2))];
      nodes.isolate(...group);
      await nodes.time.pass(400);
      const roll = random.next();
      if (roll < 0.3) nodes.connect();
      else if (roll < 0.9)
        for (const a of group) for (const b of nodes.nodes) nodes.connect([a, b]);
      await nodes.time.pass(500);
    }
    nodes.connect();
    await expectWritten(nodes, writes);
  });

  // Go: fuzzy/TestRaft_FuzzyLeadershipTransfer
  it('keep acknowledged writes during leadership transfers', async () => {
    const nodes = await new TestCluster().start(5);
    const acknowledged: string[] = [];
    for (let batch = 0; batch < 4; batch += 1) {
      const leader = await nodes.leader();
      const before = acknowledged.length;
      const applied = applyMany(leader, `batch-${batch}`, MANY / 4, acknowledged);
      const error = await nodes.time.error(leader.raft.leadershipTransfer());
      await nodes.time.result(applied);
      expect(error).toBeNull();
      await nodes.time.until(() => !leader.isLeader, 'the leadership is transferred');
      expect(acknowledged.length).toBeGreaterThan(before);
    }
    await nodes.leader();
    await expectConsistent(nodes, acknowledged);
    await nodes.close();
  });
});
