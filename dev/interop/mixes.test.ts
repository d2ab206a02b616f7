import { afterEach, describe, expect, it } from 'vitest';
import { isLong } from '../fixtures/tier.ts';
import type { Kind } from '../processes/cluster/peer-process.ts';
import type { NodeSpec, ProcessCluster } from '../processes/cluster/process-cluster.ts';
import { closeClusters, startCluster } from '../processes/cluster/steady-cluster.ts';

afterEach(closeClusters);

const APPLIES = isLong ? 20_000 : 2000;
const BATCH_SIZE = 500;
const REQUESTS_IN_FLIGHT = 4;

/** The whole matrix has 36 elections, which take too long with the usual timeouts. */
const SHORT_TIMEOUTS = { heartbeatTimeout: 1000, electionTimeout: 1000, leaderLeaseTimeout: 1000 };
/** Go batches concurrent applies only if `batchApplyCh` is set. */
const CONFIG = { batchApplyCh: true, ...(isLong && SHORT_TIMEOUTS) };

type PreVote = 'on' | 'off' | 'mixed';
const PRE_VOTES: readonly PreVote[] = isLong ? ['on', 'off', 'mixed'] : ['on'];

function configOf(at: number, preVote: PreVote): object {
  const preVoteDisabled = preVote === 'off' || (preVote === 'mixed' && at % 2 === 0);
  return { ...CONFIG, preVoteDisabled };
}

function specs(kinds: readonly Kind[], preVote: PreVote): NodeSpec[] {
  return kinds.map((kind, at) => ({ id: `n${at + 1}`, kind, config: configOf(at, preVote) }));
}

/** Restarts every node with a different pre-vote setting. */
async function restart(cluster: ProcessCluster, preVote: PreVote): Promise<void> {
  const nodes = [...cluster.nodes.values()];
  await Promise.all(nodes.map(({ spec }) => cluster.stop(spec.id, 'shutdown')));
  await Promise.all(
    nodes.map((node, at) => {
      node.spec = { ...node.spec, config: configOf(at, preVote) };
      return cluster.start(node.spec.id);
    }),
  );
}

function firstOf(cluster: ProcessCluster, kind: Kind): string {
  const found = [...cluster.nodes.values()].find(({ spec }) => spec.kind === kind);
  if (found === undefined) throw new Error(`there is no ${kind} node`);
  return found.spec.id;
}

/** Applies many commands through one node, several requests at a time. */
async function applyAll(cluster: ProcessCluster, leader: string, count: number): Promise<void> {
  let next = 0;
  const send = async () => {
    while (next < count) {
      const from = next;
      next = Math.min(next + BATCH_SIZE, count);
      const cmds = Array.from({ length: next - from }, (_, at) => ({
        op: 'set',
        key: `k${(from + at) % 1000}`,
        value: `${from + at}`,
      }));
      const { results } = await cluster.request(leader, 'applyMany', { cmds });
      if (!Array.isArray(results)) throw new Error('expected results');
      const rejected = results.filter(({ ok }) => ok !== true);
      expect(rejected.slice(0, 3)).toEqual([]);
    }
  };
  await Promise.all(Array.from({ length: REQUESTS_IN_FLIGHT }, send));
}

/** Kills the leader, waits for a new one, then restarts the old leader. */
async function forceFailover(cluster: ProcessCluster): Promise<void> {
  const old = await cluster.leader();
  // Servers that started empty do not campaign until they have an entry of the leader's term.
  await cluster.request(old, 'barrier');
  await cluster.stop(old);
  const next = await cluster.leader();
  expect(next).not.toBe(old);
  await cluster.request(next, 'apply', { cmd: { op: 'set', key: 'led', value: next } });
  await cluster.start(old);
  await cluster.request(await cluster.leader(), 'verifyLeader');
  await cluster.waitForConvergence();
}

const MIXES: [string, Kind[]][] = [
  ['1 Go + 2 quorate nodes', ['go', 'ts', 'ts']],
  ['2 Go + 1 quorate nodes', ['go', 'go', 'ts']],
  ['1 Go + 4 quorate nodes', ['go', 'ts', 'ts', 'ts', 'ts']],
  ['2 Go + 3 quorate nodes', ['go', 'go', 'ts', 'ts', 'ts']],
  ['3 Go + 2 quorate nodes', ['go', 'go', 'go', 'ts', 'ts']],
  ['4 Go + 1 quorate nodes', ['go', 'go', 'go', 'go', 'ts']],
];

describe.each(isLong ? MIXES : MIXES.slice(0, 2))('%s', (_, kinds) => {
  it(`applies ${APPLIES} commands under both a Go and a quorate leader`, async () => {
    const cluster = await startCluster(specs(kinds, 'on'));
    for (const kind of ['go', 'ts'] as const) {
      const leader = firstOf(cluster, kind);
      await cluster.makeLeader(leader);
      const { index: before } = await cluster.waitForConvergence();
      await applyAll(cluster, leader, APPLIES);
      await cluster.request(leader, 'barrier');
      await cluster.request(leader, 'verifyLeader');
      const { index, count } = await cluster.waitForConvergence();
      expect(Number(index) - Number(before)).toBeGreaterThanOrEqual(APPLIES);
      expect(Number(count)).toBeGreaterThanOrEqual(APPLIES);
    }
    const { size } = await cluster.waitForConvergence();
    expect(size).toBe(1000);
  });

  it(`fails over from both Go and quorate leaders with pre-vote ${PRE_VOTES.join(', ')}`, async () => {
    const cluster = await startCluster(specs(kinds, 'on'));
    for (const preVote of PRE_VOTES) {
      if (preVote !== 'on') await restart(cluster, preVote);
      for (const kind of ['go', 'ts'] as const) {
        await cluster.makeLeader(firstOf(cluster, kind));
        await forceFailover(cluster);
      }
    }
    const { count } = await cluster.waitForConvergence();
    expect(count).toBe(2 * PRE_VOTES.length);
  });
});
