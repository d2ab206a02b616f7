import { describe, expect, it } from 'vitest';
import {
  type ClusterWithLeader,
  firstOf,
  standaloneTransport,
  startWithLeader,
} from '../../dev/fixtures/behaviour.ts';
import {
  command,
  effectsOfKind,
  elect,
  headerOf,
  leadershipOf,
  newLeader,
  newNode,
  singleEffect,
  step,
} from '../../dev/fixtures/core.ts';
import { ExtendedHookedStore, HookedStore } from '../../dev/fixtures/hooked-store.ts';
import { Gate, ListFSM, logOf, TestCluster } from '../../dev/fixtures/runtime.ts';
import { utf8 } from '../../internal/bytes.ts';
import { InmemSnapshotStore } from '../../snapshot/inmem-snapshot-store.ts';
import { Configuration } from '../configuration.ts';
import { ErrLeadershipLost, ErrLogNotFound, ErrRaftShutdown } from '../errors.ts';
import { AppendEntriesRequest, RequestVoteRequest } from '../ports/messages.ts';
import { RaftState } from '../state.ts';

/** Starts an unbootstrapped node, with a transport that can impersonate any sender. */
async function startUnbootstrapped(store: HookedStore) {
  const nodes = new TestCluster();
  const node = nodes.add({ store });
  await node.start();
  return { nodes, time: nodes.time, node, raft: node.raft, trans: standaloneTransport(nodes) };
}

/** Tracks whether a promise has settled. */
function trackSettled(promise: Promise<unknown>): { isSettled: boolean } {
  const seen = { isSettled: false };
  const markSettled = (): void => {
    seen.isSettled = true;
  };
  promise.then(markSettled, markSettled);
  return seen;
}

describe('a heartbeat with a higher term', () => {
  // Covers S4, S100, #695
  it('waits until a pending vote is persisted', async () => {
    const store = new ExtendedHookedStore();
    const { nodes, time, node, raft, trans } = await startUnbootstrapped(store);
    const gate = new Gate();
    store.onWrite = gate.pass;
    const voteFields = { rpcHeader: headerOf('c'), term: 9, lastLogIndex: 1 };
    const vote = trans.requestVote(node.id, node.address, new RequestVoteRequest(voteFields));
    await time.until(() => gate.waiting === 1, 'the vote is being written');
    const heartbeatFields = { rpcHeader: headerOf('b'), term: 10 };
    const response = trans.appendEntries(
      node.id,
      node.address,
      new AppendEntriesRequest(heartbeatFields),
    );
    const responseState = trackSettled(response);
    await time.pass(100);
    expect([responseState.isSettled, raft.currentTerm()]).toEqual([false, 0]);
    gate.open();
    expect(await time.result(vote)).toMatchObject({ granted: true, term: 9 });
    expect(await time.result(response)).toMatchObject({ success: true, term: 10 });
    expect(store.writes.slice(-2)).toEqual([
      'CurrentTerm=9 LastVoteCand=c:1 LastVoteTerm=9',
      'CurrentTerm=10',
    ]);
    await nodes.close();
  });

  // Covers S58, #695
  it('makes the leader step down before it appends another entry', () => {
    const { node } = newLeader();
    const request = new AppendEntriesRequest({ rpcHeader: headerOf('b'), term: 9 });
    step(node, { kind: 'appendEntries', request, requestID: 1 });
    const out = step(node, { kind: 'propose', proposals: [command] });
    expect(effectsOfKind(out, 'startAppend')).toEqual([]);
    expect(singleEffect(out, 'reject').proposals).toEqual([command]);
  });
});

// Covers S58, #695
it('stamps entries with the term in which the leader was elected', () => {
  const { node, leadership } = newLeader();
  node.currentTerm = 9;
  const out = step(node, { kind: 'propose', proposals: [command] });
  expect(singleEffect(out, 'startAppend').entries[0]?.term).toBe(leadership.term);
});

describe('a crash while persisting a vote', () => {
  // Covers S115, #661
  it.each([
    ['with atomic multi-key writes', () => new ExtendedHookedStore()],
    ['with single-key writes', () => new HookedStore()],
  ])('never gives the vote to another candidate, in a store %s', async (_, newStore) => {
    for (let survive = 0; survive <= 3; survive += 1) {
      const store = newStore();
      store.inner.storeLogs([logOf(1, 4), logOf(2, 4)]);
      store.inner.setMany([
        { key: utf8('CurrentTerm'), value: 5 },
        { key: utf8('LastVoteTerm'), value: 5 },
        { key: utf8('LastVoteCand'), value: utf8('b:1') },
      ]);
      const before = await startUnbootstrapped(store);
      let left = survive;
      store.onWrite = () => {
        left -= 1;
        if (left < 0) throw new Error('crash');
      };
      const upToDate = { lastLogIndex: 2, lastLogTerm: 4 };
      const first = new RequestVoteRequest({ rpcHeader: headerOf('c'), term: 6, ...upToDate });
      const given = trackSettled(before.trans.requestVote('a', 'a:1', first));
      await before.time.pass(50);
      store.onWrite = () => {};
      if (!given.isSettled) await before.time.result(before.nodes.close());

      // The candidate it voted for in term 5 now campaigns in term 6 with a stale log.
      const after = await startUnbootstrapped(store);
      const stale = { lastLogIndex: 1, lastLogTerm: 1 };
      const second = new RequestVoteRequest({ rpcHeader: headerOf('b'), term: 6, ...stale });
      const response = after.trans.requestVote('a', 'a:1', second);
      expect(await after.time.result(response)).toMatchObject({ granted: false });
      await after.nodes.close();
    }
  });
});

describe('an unfinished leadership transfer', () => {
  // Covers S45, #696
  it('does not block writes once the node is re-elected', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3, {
      config: { electionTimeout: 500 },
    });
    const [target, other] = firstOf(others, 2);
    nodes.isolate(target);
    await time.result(raft.apply(utf8('target lacks it')));
    const transfer = raft.leadershipTransferToServer(target.id, target.address);
    await time.pass(5);
    nodes.isolate(leader);
    await time.until(() => !leader.isLeader, 'it steps down');
    expect(await time.error(transfer)).toBeNull();
    nodes.connect();
    const next = await nodes.leader();
    if (next !== leader) {
      const back = next.raft.leadershipTransferToServer(leader.id, leader.address);
      expect(await time.error(back)).toBeNull();
    }
    await time.until(() => leader.isLeader, 'it leads again');
    expect(await time.error(raft.apply(utf8('again')))).toBeNull();
    await nodes.waitForConvergence(2, [leader, target, other]);
    await nodes.close();
  });
});

describe('a leader whose disk hangs', () => {
  const LIMIT_MS = 300;

  async function startWithHungDisk(): Promise<
    ClusterWithLeader & { gate: Gate; store: HookedStore }
  > {
    const stores = [0, 1, 2].map(() => new ExtendedHookedStore());
    const cluster = await startWithLeader(3, (i) => ({
      store: stores[i] ?? new ExtendedHookedStore(),
      config: { diskTimeout: LIMIT_MS },
    }));
    const { store } = cluster.leader;
    if (!(store instanceof HookedStore)) throw new Error('expected a store that can hang');
    const gate = new Gate();
    store.onWrite = gate.pass;
    return { ...cluster, gate, store };
  }

  // Covers #503, #683
  it('stops after diskTimeout, but not before', async () => {
    const { nodes, time, leader, raft, others, gate } = await startWithHungDisk();
    const future = raft.apply(utf8('x'));
    const read = raft.apply(utf8('y'));
    await time.pass(LIMIT_MS - 20);
    expect(leader.isLeader).toBe(true);
    await time.until(() => raft.state() === RaftState.Shutdown, 'it stops', 50);
    expect(raft.fatal).toMatchObject({ code: 'ERR_STORE_TIMEOUT' });
    expect(raft.leaderWithID()).toEqual({ address: '', id: '' });
    for (const lost of [future, read]) {
      const error = await time.error(lost);
      expect([error === null, lost.outcome()]).toEqual(
        error === null ? [true, 'applied'] : [false, 'unknown'],
      );
    }
    const next = await nodes.leader(others);
    expect(await time.error(next.raft.apply(utf8('z')))).toBeNull();
    gate.open();
    await nodes.close();
  });

  // Covers #503
  it('stays stopped until restarted, even if the disk recovers', async () => {
    const { nodes, time, leader, raft, others, gate, store } = await startWithHungDisk();
    raft.apply(utf8('x'));
    await time.until(() => raft.state() === RaftState.Shutdown, 'it stops');
    const { writes } = store;
    gate.open();
    await time.pass(2000);
    expect(writes.filter((what) => what.startsWith('store')).length).toBeLessThanOrEqual(3);
    const late = raft.apply(utf8('late'));
    expect([await time.error(late), late.outcome()]).toEqual([ErrRaftShutdown, 'not-applied']);
    expect(raft.state()).toBe(RaftState.Shutdown);
    const next = await nodes.leader(others);
    await time.result(next.raft.apply(utf8('y')));
    await time.result(leader.stop());
    leader.prepareRestart();
    nodes.connect();
    await leader.start();
    await time.until(() => leader.applied.includes('y'), 'it catches up');
    await nodes.close();
  });

  // Covers #503
  it('keeps running if each write finishes within diskTimeout', async () => {
    const { nodes, time, leader, raft, store } = await startWithHungDisk();
    store.onWrite = () => time.clock.sleep(LIMIT_MS * 0.8);
    for (let i = 0; i < 5; i += 1) expect(await time.error(raft.apply(utf8(`${i}`)))).toBeNull();
    expect([leader.isLeader, raft.fatal]).toEqual([true, null]);
    store.onWrite = () => {};
    await nodes.close();
  });
});

describe('a leader whose snapshot store hangs', () => {
  // Covers #503
  it('stops if closing the sink times out during a restore, and is replaced', async () => {
    const gate = new Gate();
    class HangingSnapshots extends InmemSnapshotStore {
      override create(...args: Parameters<InmemSnapshotStore['create']>) {
        return Object.assign(super.create(...args), { close: gate.pass });
      }
    }
    const { nodes, time, raft, others } = await startWithLeader(3, () => ({
      snaps: new HangingSnapshots(),
      config: { diskTimeout: 300 },
    }));
    const bytes = utf8('["x"]');
    const meta = { version: 1, index: 1, size: bytes.length };
    const restore = raft.restore(
      meta as never,
      (async function* () {
        yield bytes;
      })(),
    );
    await time.pass(2000);
    expect(raft.state()).toBe(RaftState.Leader);
    await time.until(() => raft.state() === RaftState.Shutdown, 'it stops', 2000);
    expect(raft.fatal).toMatchObject({
      code: 'ERR_STORE_TIMEOUT',
      message: expect.stringMatching(/^snapshot close timed out after 3000 ms$/),
    });
    expect(await time.error(restore)).toMatchObject({ code: 'ERR_STORE_TIMEOUT' });
    const next = await nodes.leader(others);
    expect(await time.error(next.raft.apply(utf8('z')))).toBeNull();
    gate.open();
    await nodes.close();
  });
});

describe('a membership change that cannot be persisted', () => {
  // Covers S130
  it('stops the node, which restarts with the old configuration', async () => {
    const store = new ExtendedHookedStore();
    const { nodes, time, leader, raft } = await startWithLeader(1, { store });
    store.onWrite = () => Promise.reject(new Error('disk is full'));
    const change = raft.addVoter('z', 'z:1', 0, { unchecked: true });
    expect((await time.error(change))?.message).toMatch('disk is full');
    expect(raft.state()).toBe(RaftState.Shutdown);
    store.onWrite = () => {};
    await time.result(leader.stop());
    leader.prepareRestart();
    const again = await leader.start();
    const { servers } = (await time.result(again.getConfiguration())) ?? new Configuration();
    expect(servers.map(({ id }) => id)).toEqual(['a']);
    await time.until(() => leader.isLeader, 'it is elected without the new server');
    await nodes.close();
  });
});

describe('commands queued for the FSM', () => {
  // Covers S143
  it('fail with an unknown outcome when the node shuts down', async () => {
    const fsm = new ListFSM();
    const { time, leader, raft } = await startWithLeader(1, { fsm });
    const gate = new Gate();
    fsm.onApply = gate.pass;
    const futures = Array.from({ length: 10 }, (_, i) => raft.apply(utf8(`${i}`)));
    await time.until(
      () => gate.waiting === 1 && raft.appliedIndex() === 12,
      'the FSM has all of them',
    );
    const shutdown = raft.shutdown();
    const results: unknown[] = [];
    for (const future of futures) results.push(await time.error(future), future.outcome());
    expect(results).toEqual(futures.flatMap(() => [ErrRaftShutdown, 'unknown']));
    gate.open();
    expect(await time.error(shutdown)).toBeNull();
    expect(leader.applied).toEqual(['0']);
  });
});

describe('verifyLeader with an unreachable follower', () => {
  // Covers S69, #291, #292
  it('does not leak pending requests', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    const [dead] = firstOf(others, 1);
    nodes.isolate(dead);
    for (let i = 0; i < 300; i += 1) expect(await time.error(raft.verifyLeader())).toBeNull();
    expect(leader.isLeader).toBe(true);
    await nodes.close();

    const node = newNode();
    elect(node);
    const { reads } = leadershipOf(node);
    for (let requestID = 10; requestID < 1000; requestID += 1)
      step(node, { kind: 'verify', requestID });
    expect(reads.takeConfirmed(Number.MAX_SAFE_INTEGER)).toHaveLength(990);
    expect(reads.isEmpty).toBe(true);
  });
});

describe('two of three servers', () => {
  // Covers #472
  it.each([1, 2, 3, 4, 5, 6, 7, 8])(
    'elect a new leader after the old one stops, seed %i',
    async (seed) => {
      const { nodes, time, leader, others } = await startWithLeader(3, {}, seed);
      const [first, second] = firstOf(others, 2);
      await time.result(leader.stop());
      const next = await nodes.leader([first, second]);
      expect(await time.error(next.raft.apply(utf8('x')))).toBeNull();
      for (const node of others) await time.result(node.stop());
    },
  );
});

describe('a shutdown', () => {
  // Covers #268
  it('completes at any point during a snapshot', async () => {
    const config = { snapshotThreshold: 1, snapshotInterval: 5, trailingLogs: 0 };
    for (let delayMs = 0; delayMs < 20; delayMs += 1) {
      const { time, raft } = await startWithLeader(1, { config });
      for (let i = 0; i < 5; i += 1) raft.apply(utf8(`${i}`));
      await time.pass(delayMs);
      const snapshot = raft.snapshot();
      expect(await time.error(raft.shutdown(), 100)).toBeNull();
      await time.error(snapshot, 1);
    }
  });

  // Covers #312
  it('completes after a leader change while a peer is unresponsive', async () => {
    const { time, leader, raft, others } = await startWithLeader(3);
    const [paused, next] = firstOf(others, 2);
    expect(await time.error(raft.leadershipTransferToServer(next.id, next.address))).toBeNull();
    await time.until(() => next.isLeader, 'the other leads');
    paused.clock.pause();
    next.raft.apply(utf8('x'));
    await time.pass(20);
    for (const node of [leader, next]) {
      expect(await time.error(node.raft.shutdown(), 100)).toBeNull();
    }
    paused.clock.resume();
    await time.result(paused.stop());
  });
});

describe('a failed log write', () => {
  // Covers S107, #163
  it('stops the node without acknowledging the entries or changing the log', async () => {
    const store = new ExtendedHookedStore();
    const { nodes, time, node, raft, trans } = await startUnbootstrapped(store);
    const send = (fields: object) => {
      const request = new AppendEntriesRequest({ rpcHeader: headerOf('c'), ...fields });
      return trans.appendEntries(node.id, node.address, request);
    };
    await time.result(send({ term: 1, entries: [logOf(1, 1), logOf(2, 1)] }));
    store.onWrite = (what) => {
      if (what.startsWith('replace')) throw new Error('bad sector');
    };
    const conflicting = { term: 2, prevLogEntry: 1, prevLogTerm: 1, entries: [logOf(2, 2)] };
    const response = send(conflicting).then(
      ({ success }) => success,
      () => 'no response',
    );
    await time.until(() => raft.state() === RaftState.Shutdown, 'it stops');
    expect([await time.result(response), raft.lastIndex()]).toEqual(['no response', 2]);
    store.onWrite = () => {};
    await time.result(nodes.close());
    expect(store.inner.getLog(2).term).toBe(1);
    expect(() => store.inner.getLog(3)).toThrow(ErrLogNotFound);
  });
});

describe('a partitioned leader', () => {
  // Covers S166
  it('reports the outcome of a lost write as unknown', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    nodes.isolate(leader);
    const lost = raft.apply(utf8('lost'));
    expect([await time.error(lost), lost.outcome()]).toEqual([ErrLeadershipLost, 'unknown']);
    await nodes.leader(others);
    await nodes.close();
  });
});
