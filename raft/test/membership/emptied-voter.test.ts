import { describe, expect, it } from 'vitest';
import { Gate, TestCluster, TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { newInmemTransportWithTimeout } from '../../../transport/inmem-transport.ts';
import { bootstrapCluster } from '../../bootstrap.ts';
import { Configuration } from '../../configuration.ts';
import { KNOWN_SERVERS } from '../../core/identity/known-servers.ts';
import { ErrPipelineReplicationNotSupported } from '../../errors.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  type RPCHeader,
} from '../../ports/messages.ts';
import { recoverCluster } from '../../recover-cluster.ts';

const PRICE =
  /has lost its data.*writes stop until they are, or until an operator recovers.*#a-disk/;

const listOf = (...nodes: readonly TestNode[]): Configuration =>
  new Configuration(nodes.map(({ id, address }) => ({ id, address })));

/** Starts `count` voters, and returns them with the leader first. */
async function started(count: number) {
  const nodes = await new TestCluster().start(count);
  const a = await nodes.leader();
  await nodes.time.pass(100);
  const [b, c = b] = nodes.nodes.filter((node) => node !== a);
  if (b === undefined || c === undefined) throw new Error('expected a follower');
  return { nodes, time: nodes.time, a, b, c };
}

async function start(nodes: TestCluster, node: TestNode): Promise<void> {
  node.prepareRestart();
  nodes.connect();
  await node.start();
}

/** Stops a server, and returns a stopped one with the same ID and no data. */
async function empty(nodes: TestCluster, old: TestNode): Promise<TestNode> {
  await nodes.time.result(old.stop());
  const node = new TestNode(nodes.time, old.id, 7, {});
  nodes.nodes[nodes.nodes.indexOf(old)] = node;
  return node;
}

function bootstrap(node: TestNode, configuration: Configuration): Promise<void> {
  const { config, logs, store, snaps, transport } = node;
  return bootstrapCluster(config, logs, store, snaps, transport, configuration);
}

async function expectNoElection({ time }: TestCluster, ...running: readonly TestNode[]) {
  await time.pass(3000);
  expect(running.flatMap(({ lines }) => lines).filter((line) => /election won/.test(line))).toEqual(
    [],
  );
}

describe('a voter that restarts empty under its old ID', () => {
  it.each([false, true])('elects no leader that lacks a write (bootstraps: %s)', async (again) => {
    const { nodes, time, a, b: old, c } = await started(3);
    await time.result(c.stop());
    await time.result(a.raft.apply(utf8('precious')));
    await time.result(a.stop());
    const b = await empty(nodes, old);
    if (again) await bootstrap(b, listOf(...nodes.nodes));
    for (const node of [b, c]) await start(nodes, node);
    await expectNoElection(nodes, b, c);
    expect(c.raft.status().emptiedVoters).toEqual([b.id]);
    expect(c.lines.filter((line) => PRICE.test(line))).toHaveLength(1);

    await start(nodes, a);
    await nodes.waitForConvergence(1);
    await time.pass(100);
    expect(nodes.nodes.flatMap(({ raft }) => raft.status().emptiedVoters)).toEqual([]);
    await time.result(a.stop());
    await time.result((await nodes.leader([b, c])).raft.apply(utf8('later')));
    await nodes.waitForConvergence(2, [b, c]);
    await nodes.close();
  });

  it('does not elect a former member, even after its own removal', async () => {
    const { nodes, time, a, b: old, c } = await started(3);
    await time.result(c.stop());
    await time.result(a.raft.removeServer(c.id));
    await time.result(a.raft.removeServer(old.id));
    const b = await empty(nodes, old);
    for (const node of [b, c]) await start(nodes, node);
    await expectNoElection(nodes, b, c);
    await nodes.close();
  });

  it('neither commits nor applies entries while the other follower is down', async () => {
    const { nodes, time, a, b: old, c } = await started(3);
    const b = await empty(nodes, old);
    await time.result(c.stop());
    await start(nodes, b);
    expect(await time.error(a.raft.apply(utf8('unsafe')))).not.toBeNull();
    expect(b.raft.lastIndex()).toBeGreaterThan(2);
    expect(b.raft.status()).toMatchObject({ commitIndex: 0, emptiedVoters: [b.id] });
    expect(a.raft.status().emptiedVoters).toEqual([b.id]);
    await nodes.close();
  });

  it('stops a cluster of two until the intact voter is recovered', async () => {
    const { nodes, time, a, b: old } = await started(2);
    await time.result(a.raft.apply(utf8('precious')));
    await start(nodes, await empty(nodes, old));
    await time.pass(3000);
    expect(a.isLeader).toBe(false);
    await time.result(a.stop());
    const b = await empty(nodes, nodes.nodes.find((node) => node !== a) ?? old);
    a.prepareRestart();
    await recoverCluster(a.config, a.fsm, a.logs, a.store, a.snaps, a.transport, listOf(a));
    for (const node of [a, b]) await start(nodes, node);
    await time.result((await nodes.leader([a])).raft.addVoter(b.id, b.address));
    await nodes.waitForConvergence(1);
    await nodes.close();
  });

  it.each([false, true])(
    'can be added again by a sole voter (unchecked: %s)',
    async (unchecked) => {
      const { nodes, time, a, b: old } = await started(2);
      await time.result(a.raft.removeServer(old.id));
      const b = await empty(nodes, old);
      await start(nodes, b);
      await time.result(a.raft.addVoter(b.id, b.address, 0, { unchecked }));
      await time.result(a.raft.apply(utf8('both')));
      expect(a.lines.filter((line) => PRICE.test(line))).toEqual([]);
      await nodes.close();
    },
  );

  it('can be promoted at a new address by a sole voter that knew it as a nonvoter', async () => {
    const nodes = await new TestCluster().start(1, () => ({ config: { maxAppendEntries: 1 } }));
    const { time } = nodes;
    const [a, old] = [await nodes.leader(), nodes.add()];
    await start(nodes, old);
    await time.result(a.raft.addNonvoter(old.id, old.address));
    await time.result(a.raft.apply(utf8('precious')));
    await nodes.waitForConvergence(1);
    const b = await empty(nodes, old);
    b.transport = newInmemTransportWithTimeout('new:1', 500, { clock: b.clock })[1];
    a.transport.connect('new:1', b.transport);
    await b.start();
    const gate = new Gate();
    const storeLogs = b.logs.storeLogs.bind(b.logs);
    b.logs.storeLogs = async (logs) => {
      await gate.pass();
      return storeLogs(logs);
    };
    const added = a.raft.addVoter(b.id, 'new:1');
    await time.until(() => gate.waiting > 0);
    // These writes keep it behind the commit index, so it still has its mark when it is promoted.
    await time.result(Promise.all(Array.from({ length: 50 }, () => a.raft.apply(utf8('x')))));
    gate.open();
    await time.result(added);
    await time.result(a.raft.apply(utf8('both')));
    expect(a.lines.filter((line) => PRICE.test(line))).toEqual([]);
    await nodes.close();
  });

  it('is recognized if only its stable store has survived', async () => {
    const { nodes, time, a, b, c } = await started(3);
    for (const node of [a, b]) await time.result(node.stop());
    await b.logs.deleteRange(1, await b.logs.lastIndex());
    await start(nodes, b);
    await expectNoElection(nodes, b, c);
    await nodes.close();
  });

  it.each([
    ['drops', null],
    ['mangles', { 0: 123 }],
  ])('is repaired by a leader whose transport %s the list', async (_, knownServers) => {
    const { nodes, time, a, b: old } = await started(3);
    await time.result(a.raft.apply(utf8('precious')));
    const b = await empty(nodes, old);
    const send = a.transport.appendEntries.bind(a.transport);
    a.transport.appendEntries = (id, address, request) => {
      const rpcHeader: RPCHeader = Object.assign({ ...request.rpcHeader }, { knownServers });
      return send(id, address, new AppendEntriesRequest({ ...request, rpcHeader }));
    };
    await start(nodes, b);
    await nodes.waitForConvergence(1);
    await nodes.close();
  });

  it('is repaired by a leader whose transport drops only the mark', async () => {
    const { nodes, time, a, b: old } = await started(3);
    await time.result(a.raft.apply(utf8('precious')));
    const b = await empty(nodes, old);
    const send = a.transport.appendEntries.bind(a.transport);
    a.transport.appendEntriesPipeline = () => Promise.reject(ErrPipelineReplicationNotSupported);
    a.transport.appendEntries = async (id, address, request) => {
      const reply = await send(id, address, request);
      const { isNew: _, ...rpcHeader } = reply.rpcHeader;
      return new AppendEntriesResponse({ ...reply, rpcHeader });
    };
    await start(nodes, b);
    await nodes.waitForConvergence(1);
    expect(b.raft.status().emptiedVoters).toEqual([]);
    await nodes.close();
  });

  it('serves no read from a snapshot before it is readmitted', async () => {
    const nodes = await new TestCluster().start(3, () => ({ config: { trailingLogs: 0 } }));
    const { time } = nodes;
    const a = await nodes.leader();
    const [old = a, c = a] = nodes.nodes.filter((node) => node !== a);
    await time.result(a.raft.apply(utf8('precious')));
    await time.pass(100);
    await time.result(a.raft.snapshot());
    const index = a.raft.lastIndex();
    const b = await empty(nodes, old);
    await time.result(c.stop());
    await start(nodes, b);
    await time.until(() => b.applied.length > 0);
    expect(await time.error(b.raft.waitForApplied(index, 1000))).toMatchObject({
      code: 'ERR_READ_TIMEOUT',
    });
    await start(nodes, c);
    await time.result(b.raft.waitForApplied(index, 10_000));
    await nodes.close();
  });

  it.each(['entries', 'a snapshot'])('is ready only once it counts, after %s', async (kind) => {
    const config = { trailingLogs: 0, maxAppendEntries: 1 };
    const nodes = await new TestCluster().start(3, () => ({ config }));
    const { time } = nodes;
    const a = await nodes.leader();
    const [old = a] = nodes.nodes.filter((node) => node !== a);
    await time.result(Promise.all(Array.from({ length: 20 }, () => a.raft.apply(utf8('x')))));
    await time.pass(100);
    if (kind === 'a snapshot') await time.result(a.raft.snapshot());
    const b = await empty(nodes, old);
    const set = b.store.set.bind(b.store);
    let record = '';
    b.store.set = async (key, value) => {
      await new Promise<void>((resolve) => b.clock.setTimer(20, resolve));
      await set(key, value);
      if (key === KNOWN_SERVERS.key) record = new TextDecoder().decode(value);
    };
    b.prepareRestart();
    nodes.connect();
    await time.result(b.start());
    const recordWhenReady = b.raft.waitForApplied(3).then(() => record);
    expect(await time.result(recordWhenReady)).toContain('"isNew":false');
    await nodes.close();
  });
});

describe('a founder that no leader has reached', () => {
  /** Bootstraps three founders. c can dial the others, which cannot reach it. */
  async function founded(preVoteDisabled = false) {
    const nodes = new TestCluster();
    const [a, b, c] = [nodes.add(), nodes.add(), nodes.add({ config: { preVoteDisabled } })];
    const founders = listOf(a, b, c);
    for (const node of [a, b, c]) await bootstrap(node, founders);
    nodes.connect([a, b]);
    for (const node of [a, b]) await node.start();
    const leader = await nodes.leader([a, b]);
    await nodes.time.result(leader.raft.apply(utf8('precious')));
    await nodes.time.pass(100);
    return { nodes, time: nodes.time, leader, follower: leader === a ? b : a, c, founders };
  }

  it.each([
    { isRemoved: true, again: false, preVoteDisabled: false },
    { isRemoved: true, again: true, preVoteDisabled: false },
    { isRemoved: true, again: false, preVoteDisabled: true },
    { isRemoved: false, again: true, preVoteDisabled: false },
  ])(
    'forms no cluster with an emptied voter: %o',
    async ({ isRemoved, again, preVoteDisabled }) => {
      const { nodes, time, leader, follower, c, founders } = await founded(preVoteDisabled);
      if (isRemoved) await time.result(leader.raft.removeServer(c.id));
      const asked = isRemoved ? follower : leader;
      c.transport.connect(asked.address, asked.transport);
      await c.start();
      await time.pass(1000);
      for (const node of [leader, c]) await time.result(node.stop());
      const emptied = await empty(nodes, follower);
      if (again) await bootstrap(emptied, founders);
      for (const node of [emptied, c]) await start(nodes, node);
      await expectNoElection(nodes, emptied, c);
      expect(c.raft.status().emptiedVoters).toEqual([emptied.id]);
      await nodes.close();
    },
  );

  it('rebuilds a cluster with a new name, which an old server does not know', async () => {
    const { nodes, time, a, b, c: old } = await started(3);
    await time.result(a.stop());
    const [c, d] = [await empty(nodes, old), nodes.add()];
    await time.pass(1000);
    for (const founder of [d, c]) {
      await bootstrap(founder, listOf(b, c, d));
      await start(nodes, founder);
      await time.pass(1000);
    }
    await time.result((await nodes.leader([c, d])).raft.apply(utf8('new')));
    await nodes.close();
  });

  it.each([2, 3, 4])('rebuilds a cluster of %i beside its old servers', async (count) => {
    const nodes = await new TestCluster().start(count);
    await nodes.leader();
    await nodes.time.pass(100);
    const old = [...nodes.nodes];
    const founders = listOf(...old);
    const majority = Math.floor(count / 2) + 1;
    for (const node of old.slice(0, count - majority + 1)) await nodes.time.result(node.stop());
    await nodes.time.pass(1000);
    const rebuilt = [];
    for (const node of old.slice(0, majority)) {
      const founder = await empty(nodes, node);
      await bootstrap(founder, founders);
      await start(nodes, founder);
      rebuilt.push(founder);
      await nodes.time.pass(1000);
    }
    await nodes.time.result((await nodes.leader(rebuilt)).raft.apply(utf8('new')));
    await nodes.close();
  });
});

describe('the record of known servers', () => {
  it('is not needed by data from an earlier release, which is intact', async () => {
    const { nodes, time, a, b, c } = await started(3);
    for (const node of [a, b]) await time.result(node.stop());
    await b.store.set(KNOWN_SERVERS.key, new Uint8Array());
    await start(nodes, b);
    await nodes.leader([b, c]);
    await nodes.close();
  });

  it('is read in its first format', async () => {
    const { nodes, time, a, b, c } = await started(3);
    for (const node of [a, b]) await time.result(node.stop());
    await b.store.set(KNOWN_SERVERS.key, utf8(`{"isNew":true,"voters":["${a.id}"]}`));
    await start(nodes, b);
    await expectNoElection(nodes, b, c);
    await nodes.close();
  });
});
