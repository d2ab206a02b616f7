import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Gate, ListFSM, TestCluster, type TestNode, turn } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Hasher, hashOf } from '../../../internal/hash-value.ts';
import { barrierMarker, Comparisons } from './comparisons.ts';

async function startCluster(count: number) {
  const fsms = Array.from({ length: count }, () => new ListFSM());
  const cluster = await new TestCluster().start(count, (at) => ({
    fsm: fsms[at] ?? new ListFSM(),
    config: { trailingLogs: 0 },
  }));
  onTestFinished(() => cluster.close());
  const leader = await cluster.leader();
  const fsm = fsms[cluster.nodes.indexOf(leader)] ?? new ListFSM();
  const comparisons = new Map(
    cluster.nodes.map((node) => [node, new Comparisons(cluster.time.clock)]),
  );
  for (const [node, own] of comparisons) own.open(node.raft, 'x');
  onTestFinished(() => {
    for (const own of comparisons.values()) own.end();
  });
  const mark = (name = 'x') => cluster.time.result(leader.raft.access.barrier(barrierMarker(name)));
  const outcome = async (node: TestNode, index: number) => {
    const own = comparisons.get(node) ?? expect.unreachable();
    const progress = () => own.progress('x', index);
    await cluster.time.until(() => (progress().digest ?? progress().failure) !== null);
    return progress();
  };
  return { cluster, leader, fsm, mark, outcome };
}

describe('Comparisons', () => {
  it('hashes the state at the barrier, even in the middle of a batch', async () => {
    const { cluster, leader, fsm, outcome } = await startCluster(3);
    leader.raft.apply(utf8('before'));
    const marked = leader.raft.access.barrier(barrierMarker('x'));
    leader.raft.apply(utf8('after'));
    const index = await cluster.time.result(marked);
    const expected = new Hasher();
    expected.addBytes(utf8('["before"]'));
    for (const node of cluster.nodes) {
      expect((await outcome(node, index)).digest?.bytes).toBe(expected.hash);
    }
    await cluster.waitForConvergence(2);
    expect(fsm.released).toBe(1);
  });

  it('ignores the barrier of a different comparison', async () => {
    const { leader, fsm, mark, outcome } = await startCluster(1);
    expect((await outcome(leader, await mark('y'))).digest).toBeNull();
    expect(fsm.released).toBe(0);
  });

  it('skips a node that installed a snapshot instead of applying the barrier', async () => {
    const { cluster, leader, mark, outcome } = await startCluster(3);
    const late = cluster.nodes.find((node) => node !== leader) ?? leader;
    cluster.isolate(late);
    const index = await mark();
    await cluster.time.result(leader.raft.apply(utf8('after')));
    // The leader retains entries for a follower that responded recently.
    await cluster.time.pass(200);
    await cluster.time.result(leader.raft.snapshot());
    await cluster.time.pass(20);
    cluster.connect();
    const failure = 'it installed a snapshot instead of applying the barrier';
    expect(await outcome(late, index)).toEqual({ digest: null, failure, isBusy: false });
  });

  it.each(['snapshot', 'onPersist'] as const)(
    'leaves the node running if %s throws',
    async (at) => {
      const { cluster, leader, fsm, mark, outcome } = await startCluster(1);
      fsm[at] = () => {
        throw new Error('broken');
      };
      expect((await outcome(leader, await mark())).failure).toBe('its snapshot failed: broken');
      expect(await cluster.time.result(leader.raft.apply(utf8('a')))).toBe(1);
      expect(fsm.released).toBe(at === 'snapshot' ? 0 : 1);
    },
  );

  it('reports busy while the node is writing its own snapshot', async () => {
    const { cluster, leader, fsm, mark, outcome } = await startCluster(1);
    await cluster.time.result(leader.raft.apply(utf8('a')));
    const gate = new Gate();
    fsm.onPersist = gate.pass;
    const written = leader.raft.snapshot();
    await cluster.time.pass(1);
    const busy = { failure: 'it was writing another snapshot', isBusy: true };
    expect(await outcome(leader, await mark())).toMatchObject(busy);
    gate.open();
    await cluster.time.result(written);
  });

  it('delays a regular snapshot until the comparison snapshot is released', async () => {
    const { cluster, leader, fsm, mark } = await startCluster(1);
    const gate = new Gate();
    fsm.onPersist = gate.pass;
    await mark();
    const snapshot = vi.spyOn(fsm, 'snapshot');
    const written = leader.raft.snapshot();
    await cluster.time.pass(1);
    expect(snapshot).not.toHaveBeenCalled();
    gate.open();
    await cluster.time.result(written);
  });

  it('expires one minute after the last request', async () => {
    const { cluster, leader, mark, outcome } = await startCluster(1);
    const index = await mark();
    await outcome(leader, index);
    await cluster.time.pass(60_001);
    expect((await outcome(leader, index)).digest).toBeNull();
  });

  it('keeps applying commands while hashing, and releases its snapshot on shutdown', async () => {
    const { cluster, leader, fsm, mark } = await startCluster(1);
    const gate = new Gate();
    fsm.onPersist = gate.pass;
    await mark();
    await cluster.time.result(leader.raft.apply(utf8('a')));
    const released = leader.stop().then(() => fsm.released);
    await turn();
    gate.open();
    expect(await cluster.time.result(released)).toBe(1);
  });
});

it('ignores field order, but no other difference, when hashing a value', () => {
  expect(hashOf({ a: 1, b: [2] })).toBe(hashOf({ b: [2], a: 1 }));
  const simple = [1, -1, '1', 1n, null, undefined, new Date(1), Uint8Array.of(1), {}, []];
  const nested = [[1, 2], [2, 1], [[1], 2], [[1, 2]], { a: 1, b: 2 }, { a: 2, b: 1 }];
  const values = [...simple, ...nested, new Map([[1, 2]]).set(3, 4), new Map([[1, 2]]).set(3, 5)];
  expect(new Set(values.map(hashOf)).size).toBe(values.length);
});
