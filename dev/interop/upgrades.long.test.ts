import { afterEach, describe, expect, it } from 'vitest';
import type { Kind } from '../processes/cluster/peer-process.ts';
import type { ProcessCluster } from '../processes/cluster/process-cluster.ts';
import { closeClusters, startCluster } from '../processes/cluster/steady-cluster.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { addMember } from '../processes/faults/fault-context.ts';

afterEach(closeClusters);

/*
 * Counterparts of hashicorp/raft's version upgrade tests, with Go and quorate as the two versions.
 * They share no log store format, so a node replaced in place starts with an empty disk, whereas in
 * the original tests it keeps its data.
 */

const SIZE = 3;
const DIRECTIONS: [Kind, Kind][] = [
  ['go', 'ts'],
  ['ts', 'go'],
];

/** How a node leaves before it is replaced. */
type LeaveMode = 'remove-then-stop' | 'transfer-then-stop' | 'stop-only';

async function startAll(kind: Kind, config: object): Promise<ProcessCluster> {
  const specs = Array.from({ length: SIZE }, (_, at) => ({ id: `n${at + 1}`, kind, config }));
  const cluster = await startCluster(specs);
  await cluster.leader();
  return cluster;
}

async function write(cluster: ProcessCluster): Promise<void> {
  await cluster.requestLeader('apply', { cmd: { op: 'append', key: 'log', value: '.' } });
}

/** Stops a node and starts the other implementation with the same ID. */
async function replace(
  cluster: ProcessCluster,
  id: string,
  next: { kind: Kind; config: object },
  leaveMode: LeaveMode,
): Promise<void> {
  const removed = leaveMode === 'remove-then-stop';
  const leader = await cluster.leader();
  if (removed) await cluster.request(leader, 'removeServer', { server: id });
  if (leaveMode === 'transfer-then-stop' && leader === id) {
    await cluster.request(id, 'transfer');
    await waitFor('another leader', async () => (await cluster.leader()) !== id);
  }
  await cluster.stop(id);
  cluster.replace(id, next.kind);
  cluster.node(id).spec = { ...cluster.node(id).spec, config: next.config };
  await cluster.start(id);
  if (removed) await addMember(cluster, id);
}

/** Replaces the followers, checking that the leader is stable, and then the leader. */
async function replaceAll(
  cluster: ProcessCluster,
  next: { kind: Kind; config: object },
  leaveMode: LeaveMode,
): Promise<void> {
  const leader = await cluster.leader();
  for (const id of cluster.running().filter((other) => other !== leader)) {
    await replace(cluster, id, next, leaveMode);
    expect(await cluster.leader()).toBe(leader);
    await write(cluster);
    await cluster.waitForConvergence();
  }
  await replace(cluster, leader, next, leaveMode);
  await write(cluster);
  const { count } = await cluster.waitForConvergence();
  expect(Number(count)).toBeGreaterThanOrEqual(cluster.running().length);
  expect(cluster.running().every((id) => cluster.node(id).spec.kind === next.kind)).toBe(true);
}

const PRE_VOTE_LEAVE_MODES = ['transfer-then-stop', 'remove-then-stop'] as const;
const PRE_VOTE = [true, false] as const;

describe('a Go cluster without pre-vote', () => {
  describe.each(PRE_VOTE)('with pre-vote %s on the new nodes', (preVote) => {
    // Go: raft-compat/TestRaft_PreVote_BootStrap_PreVote
    it.each(PRE_VOTE_LEAVE_MODES)('upgrades to quorate using %s', async (leaveMode) => {
      const cluster = await startAll('go', { preVoteDisabled: true });
      await replaceAll(cluster, { kind: 'ts', config: { preVoteDisabled: !preVote } }, leaveMode);
    });
  });
});

describe('a quorate cluster', () => {
  describe.each(PRE_VOTE)('with pre-vote %s', (preVote) => {
    // Go: raft-compat/TestRaft_PreVote_Rollback
    it.each(PRE_VOTE_LEAVE_MODES)(
      'rolls back to Go without pre-vote using %s',
      async (leaveMode) => {
        const cluster = await startAll('ts', { preVoteDisabled: !preVote });
        await replaceAll(cluster, { kind: 'go', config: { preVoteDisabled: true } }, leaveMode);
      },
    );
  });
});

describe.each(DIRECTIONS)('from %s to %s', (from, to) => {
  // Go: raft-compat/TestRaft_RollingUpgrade
  it('keeps its leader while followers are replaced with new servers', async () => {
    const cluster = await startAll(from, {});
    const leader = await cluster.leader();
    const old = cluster.running();
    for (const id of [...old.filter((other) => other !== leader), leader]) {
      expect(await cluster.leader()).toBe(leader);
      await cluster.add({ id: `${id}-new`, kind: to });
      await cluster.start(`${id}-new`);
      await addMember(cluster, `${id}-new`);
      await write(cluster);
      await cluster.request(leader, 'removeServer', { server: id });
      await cluster.stop(id);
    }
    await write(cluster);
    expect(old).not.toContain(await cluster.leader());
    const { count } = await cluster.waitForConvergence();
    expect(Number(count)).toBeGreaterThanOrEqual(4);
  });

  // Go: raft-compat/TestRaft_ReplaceUpgrade
  it.each(['remove-then-stop', 'stop-only', 'transfer-then-stop'] as const)(
    'replaces nodes in place using %s',
    async (leaveMode) => {
      const cluster = await startAll(from, {});
      await replaceAll(cluster, { kind: to, config: {} }, leaveMode);
    },
  );
});
