import { describe, expect, it } from 'vitest';
import { voters } from '../../dev/fixtures/core.ts';
import { CLUSTER } from '../../dev/fixtures/new-server.ts';
import { Gate, ListFSM, TestCluster, type TestNode } from '../../dev/fixtures/runtime.ts';
import { utf8 } from '../../internal/bytes.ts';
import { KEY_CURRENT_TERM } from '../ports/stable.ts';
import { recoverCluster } from '../recover-cluster.ts';
import { loadOrCreateServerID } from '../server-id.ts';

/** Adds a server with a term and a snapshot, as an import leaves it. Each letter is a server ID. */
async function addImported(nodes: TestCluster, members: string, clusterID = '') {
  const node = nodes.add();
  await node.store.setUint64(KEY_CURRENT_TERM, 2);
  const sink = await node.snaps.create(1, 100, 2, voters(...members), 1, node.transport, clusterID);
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

describe('a join without cluster IDs', () => {
  it.each(['an abort', 'a leader restart'])('succeeds on a retry after %s', async (cause) => {
    const nodes = new TestCluster();
    const fsm = new GatedFSM();
    const [a, b] = [await addImported(nodes, 'a'), nodes.add({ fsm })];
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
    // A leader does not warn about data that it remembers sending.
    const warning = 'warn: joining server has data, and no cluster ID to verify its origin';
    expect(a.lines.filter((line) => line === warning)).toHaveLength(cause === 'an abort' ? 0 : 1);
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
