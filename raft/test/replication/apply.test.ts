import { describe, expect, it } from 'vitest';
import {
  longerTimeouts,
  standaloneTransport,
  startWithLeader,
} from '../../../dev/fixtures/behavior.ts';
import { headerOf } from '../../../dev/fixtures/core.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, ListFSM, logOf, TestCluster } from '../../../dev/fixtures/runtime.ts';
import { newRaft } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { newLogCache } from '../../../store/log-cache.ts';
import { bootstrapCluster } from '../../bootstrap.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import {
  ErrEnqueueTimeout,
  ErrLeadershipLost,
  ErrLogNotFound,
  ErrNothingNewToSnapshot,
  ErrRaftShutdown,
} from '../../errors.ts';
import { AppendEntriesRequest } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';

describe('an accepted command', () => {
  it('ignores its enqueue timeout, and fails when leadership is lost', async () => {
    const long = { heartbeatTimeout: 1000, electionTimeout: 1000, leaderLeaseTimeout: 1000 };
    const { nodes, time, leader, raft, others } = await startWithLeader(3, { config: long });
    nodes.isolate(...others);
    const start = time.scheduler.nowMs;
    const future = raft.apply(utf8('x'), 10);
    let isDone = false;
    void future.error().then(() => {
      isDone = true;
    });
    await time.pass(300);
    expect([isDone, leader.isLeader]).toEqual([false, true]);
    expect(await time.error(future)).toEqual(ErrLeadershipLost);
    expect(time.scheduler.nowMs - start).toBeGreaterThan(500);
    expect([leader.isLeader, future.outcome()]).toEqual([false, 'unknown']);
    await nodes.close();
  });

  it('takes only data and extensions from the caller’s log entry', async () => {
    const fsm = new ListFSM();
    const { nodes, time, raft } = await startWithLeader(1, { fsm });
    const seen: unknown[] = [];
    fsm.onApply = ({ index, term, data, extensions }) =>
      void seen.push({ index, term, data, extensions });
    const input = { data: utf8('d'), extensions: utf8('e'), index: 99, term: 99, type: 5 };
    await time.result(raft.applyLog(input));
    expect(seen).toEqual([{ index: 3, term: 2, data: utf8('d'), extensions: utf8('e') }]);
    await nodes.close();
  });
});

describe('the bytes of a command', () => {
  it('are copied at call time, even from a Buffer', async () => {
    const { nodes, time, leader, raft } = await startWithLeader(1);
    for (const size of [1, 100, 2000]) {
      const buffer = Buffer.alloc(size, 'a');
      const futures = [raft.apply(buffer), raft.applyLog({ data: buffer, extensions: buffer })];
      buffer.fill('z');
      for (const future of futures) expect(await time.error(future)).toBeNull();
      const expected = 'a'.repeat(size);
      expect(leader.applied.slice(-2)).toEqual([expected, expected]);
    }
    await nodes.close();
  });
});

describe('the applied index', () => {
  it('covers entries dispatched to the FSM, even if they are still being applied', async () => {
    const fsm = new ListFSM();
    const { nodes, time, leader, raft } = await startWithLeader(1, { fsm });
    const gate = new Gate();
    fsm.onApply = gate.pass;
    const futures = [1, 2, 3].map((i) => raft.apply(utf8(`${i}`)));
    await time.until(() => gate.waiting === 1, 'the FSM has begun');
    expect([raft.appliedIndex(), leader.applied]).toEqual([5, []]);
    gate.open();
    await time.result(Promise.all(futures));
    await nodes.close();
  });
});

describe('a barrier', () => {
  // Go: TestRaft_Barrier
  it('waits for a hundred earlier commands, on every node', async () => {
    const { nodes, time, leader, raft } = await startWithLeader(3, { config: longerTimeouts });
    for (let i = 0; i < 100; i += 1) raft.apply(utf8(`${i}`));
    const barrier = raft.barrier();
    expect(await time.error(barrier)).toBeNull();
    expect(leader.applied).toHaveLength(100);
    await nodes.waitForConvergence(100);
    await nodes.close();
  });

  it('returns no value, and fails when the node shuts down first', async () => {
    const fsm = new ListFSM();
    const { nodes, time, raft } = await startWithLeader(1, { fsm });
    expect(await time.result(raft.barrier())).toBeUndefined();
    const gate = new Gate();
    fsm.onApply = gate.pass;
    raft.apply(utf8('x'));
    const barrier = raft.barrier();
    await time.pass(50);
    const shutdown = raft.shutdown();
    expect(await time.error(barrier)).toEqual(ErrRaftShutdown);
    gate.open();
    await time.result(shutdown);
    await nodes.close();
  });
});

describe('many concurrent commands', () => {
  // Go: TestRaft_ApplyConcurrent
  it('succeed and are applied in the same order on every node', async () => {
    const { nodes, time, raft } = await startWithLeader(3, { config: longerTimeouts });
    const futures = Array.from({ length: 100 }, (_, i) => raft.apply(utf8(`${i}`), 5000));
    await time.result(Promise.all(futures));
    await nodes.waitForConvergence(100);
    await nodes.close();
  });

  // Go: TestRaft_ApplyConcurrent_Timeout
  it('are rejected if they time out in the queue', async () => {
    const store = new HookedStore();
    const config = { commitTimeout: 1, maxCommandSize: 2 ** 27 };
    const { nodes, time, leader, raft } = await startWithLeader(1, { store, config });
    const gate = new Gate();
    store.onWrite = gate.pass;
    const large = raft.apply(new Uint8Array(65 * 1024 * 1024));
    await time.pass(1);
    const futures = Array.from({ length: 500 }, (_, i) => {
      if (i % 5 === 0) void raft.verifyLeader();
      return raft.apply(utf8(`${i}`), 0.001);
    });
    const errors = await Promise.all(futures.map((future) => time.error(future)));
    expect(errors).toContainEqual(ErrEnqueueTimeout);
    gate.open();
    await time.result(large);
    await time.result(raft.barrier());
    expect(leader.applied).toHaveLength(1 + errors.filter((error) => error === null).length);
    await nodes.close();
  });
});

describe('AppendEntries with a higher term', () => {
  // Go: TestRaft_AppendEntry
  it.each([
    ['by its header', { rpcHeader: headerOf('b') }],
    ['by the deprecated field', { leader: utf8('b:1') }],
  ])('is accepted from a leader identified %s', async (_, sender) => {
    const nodes = new TestCluster();
    const { time } = nodes;
    const raft = await nodes.add({ config: { protocolVersion: 1, localID: 'a:1' } }).start();
    const fields = { term: 1, entries: [logOf(1, 1)], leaderCommitIndex: 90 };
    const request = new AppendEntriesRequest({ ...fields, ...sender });
    const response = standaloneTransport(nodes).appendEntries('a', 'a:1', request);
    expect(await time.result(response)).toMatchObject({ success: true, term: 1 });
    expect([raft.leaderWithID().address, raft.lastIndex(), raft.commitIndex()]).toEqual([
      'b:1',
      1,
      1,
    ]);
    await nodes.close();
  });
});

describe('a log cache in front of a store that fails', () => {
  // Go: TestRaft_CacheLogWithStoreError
  it('does not serve unpersisted entries, and the node recovers on restart', async () => {
    const nodes = new TestCluster();
    const { time } = nodes;
    for (let i = 0; i < 3; i += 1) nodes.add();
    const suffrage = ServerSuffrage.Voter;
    const members = nodes.nodes.map(({ id, address }) => ({ suffrage, id, address }));
    const raw = new HookedStore();
    const cache = newLogCache(100, raw);
    const [third, ...two] = [...nodes.nodes].reverse();
    if (third === undefined) throw new Error('expected three nodes');
    for (const node of nodes.nodes) {
      const [logs, stable] = node === third ? [raw, raw] : [node.store, node.store];
      const { config, snaps, transport } = node;
      await bootstrapCluster(config, logs, stable, snaps, transport, new Configuration(members));
    }
    nodes.connect();
    for (const node of two) await node.start();
    const longTimeouts = { ...third.config, heartbeatTimeout: 5000, electionTimeout: 5000 };
    const { fsm, snaps, transport } = third;
    const raft = await newRaft(longTimeouts, fsm, cache, raw, snaps, transport);
    const leader = await nodes.leader(two);
    const apply = (count: number) =>
      time.result(Promise.all(Array.from({ length: count }, () => leader.raft.apply(utf8('x')))));
    await apply(5);
    await time.until(() => raft.lastIndex() === 7, 'the third has them');
    raw.onWrite = () => {
      throw new Error('some error');
    };
    await apply(3);
    await time.until(() => raft.state() === RaftState.Shutdown, 'the third stops');
    await expect((async () => cache.getLog(8))()).rejects.toBe(ErrLogNotFound);
    raw.onWrite = () => {};
    await time.result(raft.shutdown());
    third.prepareRestart();
    nodes.connect();
    const again = await newRaft(longTimeouts, third.fsm, raw, raw, snaps, third.transport);
    await nodes.waitForConvergence(8);
    await time.result(again.shutdown());
    for (const node of two) await time.result(node.stop());
  });
});

describe('a snapshot of a node that has applied nothing', () => {
  // Go: hashicorp/raft#638
  it('is not taken, and not logged as a failure', async () => {
    const config = { snapshotThreshold: 0, snapshotInterval: 10, trailingLogs: 0 };
    const { nodes, time, leader, raft } = await startWithLeader(1, { config });
    await time.result(raft.apply(utf8('x')));
    expect(await time.error(raft.snapshot())).toBeNull();
    await time.result(leader.stop());
    leader.prepareRestart();
    const count = (await leader.snaps.list()).length;
    leader.config = { ...leader.config, heartbeatTimeout: 9000, electionTimeout: 9000 };
    const again = await leader.start();
    expect(leader.store.lastIndex()).toBe(0);
    expect(await time.error(again.snapshot())).toEqual(ErrNothingNewToSnapshot);
    await time.pass(500);
    expect(await leader.snaps.list()).toHaveLength(count);
    expect(leader.lines).not.toContain('error: failed to take snapshot');
    await nodes.close();
  });
});
