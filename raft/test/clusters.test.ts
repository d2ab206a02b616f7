import { describe, expect, it } from 'vitest';
import { headerOf, voters } from '../../dev/fixtures/core.ts';
import { HookedStore } from '../../dev/fixtures/hooked-store.ts';
import { stripClusterID } from '../../dev/fixtures/new-server.ts';
import { diskSnapshots } from '../../dev/fixtures/recovery.ts';
import { TestCluster, type TestNode } from '../../dev/fixtures/runtime.ts';
import { utf8 } from '../../internal/bytes.ts';
import { bootstrapCluster } from '../bootstrap.ts';
import type { Configuration } from '../configuration.ts';
import {
  AppendEntriesRequest,
  InstallSnapshotRequest,
  RequestPreVoteRequest,
  RequestVoteRequest,
  TimeoutNowRequest,
} from '../ports/messages.ts';
import { recoverCluster } from '../recover-cluster.ts';

/** Returns the cluster ID that a node reports. */
function clusterIDOf({ raft }: TestNode): string {
  return raft.clusterID();
}

async function write(cluster: TestCluster, node: TestNode, text: string): Promise<void> {
  await cluster.time.result(node.raft.apply(utf8(text)));
}

/** Starts two single-server clusters and commits a different write to each. */
async function twoClusters() {
  const nodes = new TestCluster();
  const a = nodes.add();
  const b = nodes.add();
  for (const node of [a, b]) {
    const { id, config, store, snaps, transport } = node;
    await bootstrapCluster(config, store, store, snaps, transport, voters(id));
    await node.start();
    await nodes.leader([node]);
    await write(nodes, node, `written to ${id}`);
  }
  nodes.connect();
  return { nodes, a, b };
}

/** Waits for a request to settle, and returns its error message or `accepted`. */
async function rejectionMessage(nodes: TestCluster, response: Promise<unknown>): Promise<string> {
  const outcome = response.then(
    () => 'accepted',
    (error: Error) => error.message,
  );
  return nodes.time.result(outcome);
}

describe('two clusters that were bootstrapped separately', () => {
  it('refuse to merge, and report both cluster IDs and the remedy', async () => {
    const { nodes, a, b } = await twoClusters();
    expect(clusterIDOf(a)).not.toBe(clusterIDOf(b));
    const error = await nodes.time.error(a.raft.addVoter('b', b.address, 0, 0));
    for (const part of [clusterIDOf(a), clusterIDOf(b), 'a:1', 'b:1', 'stop and reset']) {
      expect(error?.message).toContain(part);
    }
    expect(b.lines).toContain('error: rejecting messages from another cluster');
    await write(nodes, a, 'more');
    await write(nodes, b, 'more');
    expect([a.applied, b.applied]).toEqual([
      ['written to a', 'more'],
      ['written to b', 'more'],
    ]);
    await nodes.close();
  });

  it('ignore each other’s requests, even in a newer term', async () => {
    const { nodes, a, b } = await twoClusters();
    const { transport } = a;
    const rpcHeader = { ...headerOf('x'), clusterID: utf8(clusterIDOf(a) ?? '') };
    const newer = { rpcHeader, term: 1000, lastLogIndex: 1000, lastLogTerm: 999 };
    const before = b.raft.stats();
    const snapshot = new InstallSnapshotRequest({ ...newer, snapshotVersion: 1, size: 3 });
    const bytes = (async function* () {
      yield utf8('abc');
    })();
    for (const send of [
      () => transport.appendEntries('b', b.address, new AppendEntriesRequest(newer)),
      () => transport.requestVote('b', b.address, new RequestVoteRequest(newer)),
      () => transport.requestPreVote('b', b.address, new RequestPreVoteRequest(newer)),
      () => transport.installSnapshot('b', b.address, snapshot, bytes),
      () => transport.timeoutNow('b', b.address, new TimeoutNowRequest({ rpcHeader })),
    ]) {
      expect(await rejectionMessage(nodes, send())).toContain(`to cluster ${clusterIDOf(b)}`);
    }
    expect(b.raft.stats()).toEqual(before);
    await nodes.close();
  });
});

describe('servers that do not send a cluster ID', () => {
  it('do not merge two clusters, because only an empty server can be added', async () => {
    const { nodes, a, b } = await twoClusters();
    await nodes.time.result(a.stop());
    a.prepareRestart();
    nodes.connect();
    stripClusterID(a);
    await a.start();
    await nodes.leader([a]);
    await write(nodes, a, 'more');
    const error = await nodes.time.error(a.raft.addVoter('b', b.address, 0, 0));
    expect(error?.message).toContain('expected an empty server, found entries up to');
    expect(b.isLeader).toBe(true);
    const forced = a.raft.addNonvoter('b', b.address, 0, { unchecked: true });
    expect(await nodes.time.error(forced)).toBeNull();
    const refusal = 'error: rejecting messages from another cluster';
    await nodes.time.until(() => b.lines.includes(refusal), 'b rejects the other cluster');
    await nodes.time.result(a.raft.removeServer('b'));
    await nodes.time.until(() => b.isLeader, 'b leads its own cluster again');
    await write(nodes, b, 'more');
    expect([a.applied, b.applied]).toEqual([
      ['written to a', 'more'],
      ['written to b', 'more'],
    ]);
    await nodes.close();
  });

  it('re-add a server that the current leader removed', async () => {
    const nodes = await new TestCluster().start(2);
    const leader = await nodes.leader();
    const [other] = nodes.nodes.filter((node) => node !== leader);
    if (other === undefined) throw new Error('expected a follower');
    for (const node of nodes.nodes) stripClusterID(node);
    await write(nodes, leader, 'first');
    await nodes.waitForConvergence(1);
    await nodes.time.result(leader.raft.removeServer(other.id));
    await write(nodes, leader, 'second');
    await nodes.time.result(leader.raft.addVoter(other.id, other.address));
    await nodes.waitForConvergence(2);
    await nodes.close();
  });
});

describe('the cluster ID', () => {
  it('survives restarts, snapshots and restoring a backup from another cluster', async () => {
    const { nodes, a, b } = await twoClusters();
    const own = clusterIDOf(a);
    const foreign = clusterIDOf(b);
    const backup = b.raft.snapshot();
    await nodes.time.result(backup);
    const { meta, reader } = await backup.open();
    expect(meta.clusterID).toBe(foreign);
    await nodes.time.result(a.raft.restore(meta, reader, 0));
    expect([a.applied, clusterIDOf(a)]).toEqual([['written to b'], own]);
    expect((await a.snaps.list())[0]?.clusterID).toBe(own);
    await nodes.time.result(a.stop());
    a.prepareRestart();
    await a.start();
    expect(clusterIDOf(a)).toBe(own);
    await nodes.close();
  });
});

/** Recovers a node, failing store write number `failAt` and then retrying. */
async function recover(node: TestNode, servers: Configuration, failAt: number): Promise<void> {
  const { config, store, snaps } = node;
  if (!(store instanceof HookedStore)) throw new Error('expected a store that can fail');
  let writes = 0;
  store.onWrite = () => {
    writes += 1;
    if (writes === failAt) throw new Error('killed');
  };
  const attempt = (): Promise<void> => {
    node.prepareRestart();
    return recoverCluster(config, node.fsm, store, store, snaps, node.transport, servers);
  };
  await attempt().catch(attempt);
  node.prepareRestart();
  store.onWrite = () => {};
}

describe('cluster recovery', () => {
  it.each([
    [1, 0],
    [2, 0],
    [2, 1],
    [3, 1],
    [3, 2],
  ])(
    'forms one cluster of %i survivors that rejects the old members, despite a crash at write %i',
    async (count, failAt) => {
      const snaps = await Promise.all([diskSnapshots(), diskSnapshots(), diskSnapshots()]);
      const nodes = await new TestCluster().start(3, (at) => {
        const [own = snaps[0]] = snaps.slice(at);
        return { store: new HookedStore(), ...(own !== undefined && { snaps: own }) };
      });
      const leader = await nodes.leader();
      await write(nodes, leader, 'before');
      await nodes.waitForConvergence(1);
      await nodes.time.pass(200);
      const old = clusterIDOf(leader);
      const survivors = nodes.nodes.slice(0, count);
      for (const node of survivors) await nodes.time.result(node.stop());
      const servers = voters(...survivors.map(({ id }) => id));
      for (const [at, node] of survivors.entries())
        await recover(node, servers, at === 0 ? failAt : 0);
      nodes.connect();
      for (const node of survivors) await node.start();
      const recovered = await nodes.leader(survivors);
      await write(nodes, recovered, 'after');
      await nodes.waitForConvergence(2, survivors);
      expect(new Set(survivors.map(clusterIDOf)).size).toBe(1);
      expect(clusterIDOf(recovered)).not.toBe(old);
      // Servers that were not dead after all start elections, which the others ignore.
      await nodes.time.pass(1000);
      expect(nodes.nodes.slice(count).filter((node) => clusterIDOf(node) !== old)).toEqual([]);
      expect(recovered.isLeader).toBe(true);
      await nodes.close();
    },
  );
});
