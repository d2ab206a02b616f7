import { describe, expect, it } from 'vitest';
import { entry, server, voters } from '../../dev/fixtures/core.ts';
import { CLUSTER } from '../../dev/fixtures/new-server.ts';
import { Gate, ListFSM, TestCluster, TestNode } from '../../dev/fixtures/runtime.ts';
import { utf8 } from '../../internal/bytes.ts';
import { Configuration, ServerSuffrage } from '../configuration.ts';
import { recoveredClusterID } from '../core/identity/cluster-id.ts';
import { LogType } from '../ports/log.ts';
import { KEY_CURRENT_TERM } from '../ports/stable.ts';
import { recoverCluster } from '../recover-cluster.ts';
import { loadOrCreateServerID } from '../server-id.ts';

/**
 * Adds a server with a term and a snapshot, as an import leaves it. Each letter is a server ID. The
 * nonvoter z never starts, which keeps the cluster from getting an ID.
 */
async function addImported(nodes: TestCluster, members: string, clusterID = '') {
  const node = nodes.add();
  await node.store.setUint64(KEY_CURRENT_TERM, 2);
  const { Nonvoter, Voter } = ServerSuffrage;
  const servers = new Configuration(
    [...members].map((id) => server(id, id === 'z' ? Nonvoter : Voter)),
  );
  const sink = await node.snaps.create(1, 100, 2, servers, 1, node.transport, clusterID);
  await sink.write(utf8('["imported"]'));
  await sink.close();
  return node;
}

async function restart(nodes: TestCluster, node: TestNode, localID = node.id): Promise<void> {
  await nodes.time.result(node.stop());
  node.prepareRestart();
  node.config = { ...node.config, localID };
  nodes.connect();
  await node.start();
}

async function recover(nodes: TestCluster, node: TestNode, members: string): Promise<void> {
  await nodes.time.result(node.stop());
  node.prepareRestart();
  const { config, fsm, store, snaps, transport } = node;
  await recoverCluster(config, fsm, store, store, snaps, transport, voters(...members));
  await restart(nodes, node);
}

class GatedFSM extends ListFSM {
  readonly gate = new Gate();

  override async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    await super.restore(reader);
    await this.gate.pass();
  }
}

describe('a migrated cluster', () => {
  const idsOf = ({ nodes }: TestCluster) => nodes.map(({ raft }) => raft.clusterID());

  it('gets an ID within a second of the start of its last member, and keeps it', async () => {
    const nodes = new TestCluster();
    for (const _ of 'ab') await restart(nodes, await addImported(nodes, 'abc'));
    const leader = await nodes.leader();
    await nodes.time.pass(60_000);
    expect(idsOf(nodes)).toEqual(['', '']);
    await restart(nodes, await addImported(nodes, 'abc'));
    await nodes.time.pass(1000);
    const clusterID = leader.raft.clusterID();
    expect(clusterID).toMatch(/^[0-9a-f]{16}$/);
    for (const node of nodes.nodes) await restart(nodes, node);
    expect(idsOf(nodes)).toEqual([clusterID, clusterID, clusterID]);
    await nodes.close();
  });

  it('keeps an ID that is only in an entry that a snapshot from Go covers', async () => {
    const nodes = new TestCluster();
    const a = await addImported(nodes, 'a');
    const noop = { type: LogType.LogNoop, data: utf8(`cluster-id=${CLUSTER}`) };
    await a.store.storeLogs([{ ...entry(99, 2), ...noop }, entry(100, 2)]);
    await restart(nodes, a);
    expect(a.raft.clusterID()).toBe(CLUSTER);
    await nodes.close();
  });

  it('resumes a join that was interrupted before the cluster got its ID', async () => {
    const nodes = new TestCluster();
    const fsm = new GatedFSM();
    const [a, b] = [await addImported(nodes, 'az'), nodes.add({ fsm })];
    await b.start();
    await restart(nodes, a);
    await nodes.leader([a]);
    void a.raft.addVoter(b.id, b.address).error();
    await nodes.time.until(() => fsm.gate.waiting > 0);
    await restart(nodes, a);
    fsm.gate.open();
    await nodes.time.until(() => a.isLeader && b.raft.lastIndex() === 100);
    await nodes.time.result(a.raft.removeServer('z'));
    await nodes.time.until(() => a.raft.clusterID() !== '');
    await nodes.time.result(a.raft.addVoter(b.id, b.address));
    await nodes.time.until(() => b.raft.clusterID() === a.raft.clusterID());
    await nodes.close();
  });
});

describe('a join without cluster IDs', () => {
  it.each(['an abort', 'a leader restart'])('succeeds on a retry after %s', async (cause) => {
    const nodes = new TestCluster();
    const fsm = new GatedFSM();
    const [a, b] = [await addImported(nodes, 'az'), nodes.add({ fsm })];
    await b.start();
    await restart(nodes, a);
    await nodes.leader([a]);
    const request = new AbortController();
    const first = a.raft.addVoter(b.id, b.address, 0, { signal: request.signal }).error();
    await nodes.time.until(() => fsm.gate.waiting > 0);
    if (cause === 'an abort') request.abort();
    else await restart(nodes, a);
    expect(await nodes.time.result(first)).not.toBeNull();
    await nodes.time.pass(10);
    fsm.gate.open();
    await nodes.time.until(() => a.isLeader && b.raft.lastIndex() === 100);

    await nodes.time.result(a.raft.addVoter(b.id, b.address));
    expect([b.applied, a.raft.clusterID()]).toEqual([['imported'], '']);
    await nodes.close();
  });

  it('succeeds on a retry after the entry that added a nonvoter was lost', async () => {
    const nodes = new TestCluster();
    const members: TestNode[] = [];
    for (const _ of 'abc') members.push(await addImported(nodes, 'abcz'));
    const d = nodes.add();
    for (const node of nodes.nodes) await restart(nodes, node);
    const first = await nodes.leader(members);
    await nodes.time.pass(100);
    nodes.isolate(first, d);
    expect(await nodes.time.error(first.raft.addNonvoter(d.id, d.address))).not.toBeNull();
    await nodes.time.result(first.stop());
    const leader = await nodes.leader(members.filter((node) => node !== first));
    nodes.connect();
    await nodes.time.result(leader.raft.addNonvoter(d.id, d.address));
    await nodes.time.until(() => d.applied.length > 0);
    await nodes.close();
  });

  it("succeeds for a new server that has been waiting at a lost voter's address", async () => {
    const nodes = new TestCluster();
    const members: TestNode[] = [];
    for (const _ of 'abc') members.push(await addImported(nodes, 'abcz'));
    for (const node of members) await restart(nodes, node);
    const leader = await nodes.leader();
    const lost = members.find((node) => node !== leader) ?? leader;
    await nodes.time.result(lost.stop());
    const fresh = new TestNode(nodes.time, lost.id, 7, {});
    nodes.nodes[nodes.nodes.indexOf(lost)] = fresh;
    await restart(nodes, fresh, 'new');
    const reloadable = { ...leader.raft.reloadableConfig(), trailingLogs: 0 };
    await leader.raft.reloadConfig(reloadable);
    for (const text of 'xyz') await nodes.time.result(leader.raft.apply(utf8(text)));
    await nodes.time.pass(100);
    await nodes.time.result(leader.raft.snapshot());
    await nodes.time.pass(1500);
    expect(fresh.raft.lastIndex()).toBe(0);

    await nodes.time.result(leader.raft.removeServer(lost.id));
    await nodes.time.result(leader.raft.addVoter('new', fresh.address));
    await nodes.close();
  });

  it("refuses another cluster's server, whose indexes and terms match", async () => {
    const nodes = new TestCluster();
    const [a, b] = [await addImported(nodes, 'az'), await addImported(nodes, 'bcd')];
    for (const node of [a, b]) await restart(nodes, node);
    await nodes.leader([a]);
    const error = await nodes.time.error(a.raft.addVoter(b.id, b.address));
    expect(error?.message).toMatch(/expected an empty server, found entries up to 100/);
    await nodes.close();
  });
});

describe('a nonvoter that was down when it was added', () => {
  /** Adds d to a cluster of three without an ID, and then stops the leader. */
  async function addedByFormerLeader(hasData: boolean) {
    const nodes = new TestCluster();
    const members: TestNode[] = [];
    for (const _ of 'abc') members.push(await addImported(nodes, 'abcz'));
    for (const node of members) await restart(nodes, node);
    const first = await nodes.leader();
    await nodes.time.result(first.raft.addNonvoter('d', 'd:1'));
    await nodes.time.result(first.stop());
    const leader = await nodes.leader(members.filter((node) => node !== first));
    const d = hasData ? await addImported(nodes, 'dxy') : nodes.add();
    await restart(nodes, d);
    await nodes.time.pass(500);
    return { nodes, first, leader, d };
  }

  it('gets no entries and no vote from the next leader if it has other data', async () => {
    const { nodes, leader, d } = await addedByFormerLeader(true);
    expect(d.raft.lastIndex()).toBe(100);
    const error = await nodes.time.error(leader.raft.addVoter(d.id, d.address));
    expect(error?.message).toMatch(/expected an empty server/);
    await nodes.time.result(leader.raft.addNonvoter(d.id, d.address, 0, { unchecked: true }));
    await nodes.time.until(() => d.raft.lastIndex() > 100);
    await nodes.close();
  });

  it('is checked only once if it is empty', async () => {
    const { nodes, first, leader, d } = await addedByFormerLeader(false);
    expect(d.applied).toEqual(['imported']);
    await nodes.time.result(leader.stop());
    await restart(nodes, first);
    const next = await nodes.leader(nodes.nodes.filter((node) => node !== leader));
    await nodes.time.result(next.raft.addVoter(d.id, d.address));
    await nodes.close();
  });
});

describe('the survivors of a recovery that keeps the cluster ID', () => {
  /** Recovers a, b and c out of seven. The other four are a majority of the old cluster. */
  async function recovered(firstAttempt: string) {
    const nodes = new TestCluster();
    const id = recoveredClusterID(CLUSTER, voters('a', 'b', 'c'), 1);
    for (const _ of 'abcdefg') await addImported(nodes, 'abcdefg', id);
    const [kept, lost] = [nodes.nodes.slice(0, 3), nodes.nodes.slice(3)];
    for (const node of kept) {
      await recover(nodes, node, node.id === 'a' ? firstAttempt : 'abc');
      await nodes.time.result(node.stop());
    }
    for (const node of kept) await recover(nodes, node, 'abc');
    const leader = await nodes.leader(kept);
    await nodes.time.result(leader.raft.apply(utf8('after')));
    expect(leader.raft.clusterID()).toBe(id);
    return { nodes, kept, lost, leader };
  }

  it.each(['abc', 'a'])('reject the old members after a first attempt with %s', async (list) => {
    const { nodes, kept, lost, leader } = await recovered(list);
    for (const node of lost) await restart(nodes, node);
    await nodes.time.result((await nodes.leader(lost)).raft.apply(utf8('old')));
    await nodes.time.pass(500);
    for (const { applied, raft } of kept) {
      expect(applied).toEqual(['imported', 'after']);
      expect(raft.status().rejectedPeers).toContainEqual(
        expect.objectContaining({ reason: 'cluster-mismatch' }),
      );
    }
    const error = await nodes.time.error(leader.raft.addVoter('d', 'd:1'));
    expect(error).toMatchObject({ code: 'ERR_SERVER_NOT_READY' });
    await nodes.close();
  });

  it('vote for an old member that was reset and added while they were down', async () => {
    const { nodes, kept, leader } = await recovered('abc');
    const [absent = leader, behind = leader] = kept.filter((node) => node !== leader);
    await nodes.time.result(absent.stop());
    const d = new TestNode(nodes.time, 'd', 7, {});
    nodes.nodes[3] = d;
    await restart(nodes, d);
    await nodes.time.result(leader.raft.addVoter(d.id, d.address));
    await nodes.time.pass(100);
    // Only d can win, because it has the longest log, and it needs both other votes.
    await nodes.time.result(behind.stop());
    await nodes.time.error(leader.raft.apply(utf8('last')));
    await nodes.time.result(leader.stop());
    for (const node of [absent, behind]) await restart(nodes, node);
    expect(await nodes.leader([absent, behind, d])).toBe(d);
    await nodes.close();
  });

  it('follow an old member that was reset and added while they were down', async () => {
    const { nodes, kept, leader } = await recovered('abc');
    const absent = kept.find((node) => node !== leader) ?? leader;
    await nodes.time.result(absent.stop());
    const d = new TestNode(nodes.time, 'd', 7, {});
    nodes.nodes[3] = d;
    await restart(nodes, d);
    await nodes.time.result(leader.raft.addVoter(d.id, d.address));
    await nodes.time.result(leader.raft.leadershipTransferToServer(d.id, d.address));
    await nodes.time.until(() => d.isLeader);
    await restart(nodes, absent);
    expect(await nodes.leader([...kept, d])).toBe(d);
    await nodes.close();
  });
});

describe('recoverCluster', () => {
  it.each([
    [CLUSTER, 'ab'],
    [CLUSTER, 'a'],
    ['', 'ab'],
    ['', 'a'],
  ])('reunites servers of cluster "%s" after one tried the list %s', async (old, tried) => {
    const nodes = new TestCluster();
    const [a, b] = [await addImported(nodes, 'abcde', old), await addImported(nodes, 'abcde', old)];
    await recover(nodes, a, tried);
    for (const node of [a, b]) await recover(nodes, node, 'ab');
    await nodes.time.result((await nodes.leader()).raft.apply(utf8('after')));
    await nodes.waitForConvergence(2);
    await nodes.close();
  });

  it('gives a sole survivor a cluster ID, so that it refuses to add old data', async () => {
    const nodes = new TestCluster();
    const [a, b] = [await addImported(nodes, 'bcd'), await addImported(nodes, 'bcd')];
    await recover(nodes, a, 'a');
    await nodes.leader([a]);
    await restart(nodes, b);
    expect(a.raft.clusterID()).toMatch(/^[0-9a-f]{16}$/);
    const error = await nodes.time.error(a.raft.addVoter(b.id, b.address));
    expect(error?.message).toContain('expected an empty server');
    await nodes.close();
  });
});

it('records the ID of an imported server only if the configuration confirms it', async () => {
  const nodes = new TestCluster();
  const a = await addImported(nodes, 'abc');
  for (const wrongID of ['b', 'typo']) {
    await restart(nodes, a, await loadOrCreateServerID(a.store, wrongID));
  }
  await restart(nodes, a, await loadOrCreateServerID(a.store, 'a'));
  expect(await loadOrCreateServerID(a.store, 'renamed')).toBe('a');
  await expect(restart(nodes, a, 'b')).rejects.toMatchObject({ code: 'ERR_SERVER_ID_MISMATCH' });
});
