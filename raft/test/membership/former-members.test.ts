import { describe, expect, it } from 'vitest';
import { voters } from '../../../dev/fixtures/core.ts';
import { stripClusterID } from '../../../dev/fixtures/new-server.ts';
import { TestCluster, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { InmemStore } from '../../../store/inmem-store.ts';
import { bootstrapCluster } from '../../bootstrap.ts';
import { ErrLeadershipLost } from '../../errors.ts';
import { recoverCluster } from '../../recover-cluster.ts';

const OPTIONS = { config: { trailingLogs: 0, shutdownOnRemove: false } };
const NOT_EMPTY_ERROR = 'expected an empty server';

/** Three servers whose transports carry no cluster ID, after one write. */
async function startThreeServers() {
  const nodes = await new TestCluster().start(3, () => OPTIONS);
  for (const node of nodes.nodes) stripClusterID(node);
  const leader = await nodes.leader();
  const [other, removed] = nodes.nodes.filter((node) => node !== leader);
  if (other === undefined || removed === undefined) throw new Error('expected two followers');
  await write(nodes, leader);
  await nodes.waitForConvergence(1);
  return { nodes, leader, other, gone: removed };
}

/** Like {@link startThreeServers}, but one server was removed and has missed a second write. */
async function startWithRemovedServer() {
  const all = await startThreeServers();
  const { nodes, leader, other, gone: removed } = all;
  await nodes.time.result(leader.raft.removeServer(removed.id));
  await write(nodes, leader);
  await nodes.waitForConvergence(2, [leader, other]);
  return all;
}

async function write(nodes: TestCluster, leader: TestNode): Promise<void> {
  await nodes.time.result(leader.raft.apply(utf8(`${leader.id} at ${leader.raft.lastIndex()}`)));
}

async function start(nodes: TestCluster, node: TestNode): Promise<void> {
  await nodes.time.result(node.stop());
  node.prepareRestart();
  nodes.connect();
  stripClusterID(node);
  await node.start();
}

async function transfer(nodes: TestCluster, from: TestNode, to: TestNode): Promise<void> {
  await nodes.time.result(from.raft.leadershipTransferToServer(to.id, to.address));
  await nodes.time.until(() => to.isLeader);
}

/** Adds a voter, and returns the error message or 'added'. */
async function add(nodes: TestCluster, leader: TestNode, { id, address }: TestNode) {
  return (await nodes.time.error(leader.raft.addVoter(id, address)))?.message ?? 'added';
}

/** Wipes a server and bootstraps it as a separate cluster. */
async function bootstrapSeparately(nodes: TestCluster, node: TestNode): Promise<void> {
  await nodes.time.result(node.stop());
  node.store = new InmemStore();
  const { id, config, store, snaps, transport } = node;
  await bootstrapCluster(config, store, store, snaps, transport, voters(id));
  await start(nodes, node);
  await nodes.leader([node]);
}

describe('a removed server that kept its data, without cluster IDs', () => {
  it('can rejoin under a later leader', async () => {
    const { nodes, leader, other, gone: removed } = await startWithRemovedServer();
    await transfer(nodes, leader, other);
    expect(await add(nodes, other, removed)).toBe('added');
    await nodes.waitForConvergence(2);
    await nodes.close();
  });

  it.each([false, true])(
    'can rejoin after a full cluster restart; with snapshots: %s',
    async (compacts) => {
      const { nodes, leader, other, gone: removed } = await startWithRemovedServer();
      if (compacts)
        for (const { raft } of [leader, other]) await nodes.time.result(raft.snapshot());
      for (const node of nodes.nodes) await nodes.time.result(node.stop());
      for (const node of nodes.nodes) await start(nodes, node);
      expect(await add(nodes, await nodes.leader([leader, other]), removed)).toBe('added');
      await nodes.waitForConvergence(2);
      await nodes.close();
    },
  );

  it('can rejoin under a leader that joined later via a snapshot', async () => {
    const { nodes, leader, gone: removed } = await startWithRemovedServer();
    await nodes.time.result(leader.raft.snapshot());
    const late = nodes.add(OPTIONS);
    await start(nodes, late);
    expect(await add(nodes, leader, late)).toBe('added');
    expect(late.lines).toContain('info: Installed remote snapshot');
    await transfer(nodes, leader, late);
    expect(await add(nodes, late, removed)).toBe('added');
    await nodes.waitForConvergence(2);
    await nodes.close();
  });

  it('can rejoin as a nonvoter', async () => {
    const { nodes, leader, other, gone: removed } = await startWithRemovedServer();
    await transfer(nodes, leader, other);
    await nodes.time.result(other.raft.addNonvoter(removed.id, removed.address));
    await nodes.waitForConvergence(2);
    await nodes.close();
  });

  it('can rejoin with uncommitted entries from its time as leader', async () => {
    const { nodes, leader, other, gone: removed } = await startThreeServers();
    nodes.isolate(leader);
    const lost = Array.from({ length: 9 }, () => leader.raft.apply(utf8('lost')).error());
    await nodes.time.result(Promise.all(lost));
    const next = await nodes.leader([other, removed]);
    await nodes.time.result(next.raft.removeServer(leader.id));
    await write(nodes, next);
    expect(leader.raft.lastIndex()).toBeGreaterThan(next.raft.lastIndex());
    await start(nodes, leader);
    expect(await add(nodes, next, leader)).toBe('added');
    await nodes.waitForConvergence(2);
    await nodes.close();
  });
});

describe('a removed server that keeps campaigning without pre-vote', () => {
  it.each([true, false])('becomes a voter on the second call; cluster IDs: %s', async (hasIDs) => {
    const config = { preVoteDisabled: true };
    const nodes = await new TestCluster().start(3, () => ({ config }));
    if (!hasIDs) for (const node of nodes.nodes) stripClusterID(node);
    const leader = await nodes.leader();
    const [removed] = nodes.nodes.filter((node) => node !== leader);
    if (removed === undefined) throw new Error('expected a follower');
    await write(nodes, leader);
    await nodes.waitForConvergence(1);
    nodes.isolate(removed);
    await nodes.time.result(leader.raft.removeServer(removed.id));
    await nodes.time.pass(500);
    nodes.connect();

    expect(await add(nodes, leader, removed)).toBe(ErrLeadershipLost.message);
    await nodes.time.pass(500);
    const next = await nodes.leader();
    const term = next.raft.currentTerm();
    expect(await add(nodes, next, removed)).toBe('added');
    expect([next.isLeader, next.raft.currentTerm()]).toEqual([true, term]);
    await nodes.close();
  });
});

describe('a later leader, without cluster IDs', () => {
  it('rejects a server that has data but was never a member', async () => {
    const { nodes, leader, other } = await startWithRemovedServer();
    await transfer(nodes, leader, other);
    const nonMember = nodes.add(OPTIONS);
    await bootstrapSeparately(nodes, nonMember);
    expect(await add(nodes, other, nonMember)).toContain(NOT_EMPTY_ERROR);
    await nodes.close();
  });

  it('rejects a removed server that was wiped and bootstrapped its own cluster', async () => {
    const { nodes, leader, other, gone: removed } = await startWithRemovedServer();
    await transfer(nodes, leader, other);
    await bootstrapSeparately(nodes, removed);
    expect(await add(nodes, other, removed)).toContain(NOT_EMPTY_ERROR);
    expect(removed.isLeader).toBe(true);
    await nodes.close();
  });

  it.each(['addVoter', 'addNonvoter'] as const)(
    'rejects %s for a re-bootstrapped server whose log is as long as the leader’s',
    async (call) => {
      const { nodes, leader, other, gone: removed } = await startWithRemovedServer();
      await transfer(nodes, leader, other);
      for (let n = 0; n < 5; n += 1) await write(nodes, other);
      await bootstrapSeparately(nodes, removed);
      while (removed.raft.lastIndex() < other.raft.lastIndex()) await write(nodes, removed);
      const error = await nodes.time.error(other.raft[call](removed.id, removed.address));
      expect(error?.message).toContain('its data does not belong to this cluster');
      await nodes.close();
    },
  );

  it('rejects a server that was removed before the cluster was recovered', async () => {
    const { nodes, leader, other, gone: removed } = await startWithRemovedServer();
    for (const node of [leader, other]) await nodes.time.result(node.stop());
    leader.prepareRestart();
    const { id, config, fsm, store, snaps, transport } = leader;
    await recoverCluster(config, fsm, store, store, snaps, transport, voters(id));
    await start(nodes, leader);
    await nodes.leader([leader]);
    expect(await add(nodes, leader, removed)).toContain(NOT_EMPTY_ERROR);
    await nodes.close();
  });
});
