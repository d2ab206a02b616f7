import { describe, expect, it } from 'vitest';
import { standaloneTransport } from '../../dev/fixtures/behavior.ts';
import { headerOf } from '../../dev/fixtures/core.ts';
import { hideDefaultLog } from '../../dev/fixtures/hide-log.ts';
import { ExtendedHookedStore, HookedStore } from '../../dev/fixtures/hooked-store.ts';
import { Gate, ListFSM, TestCluster, type TestNodeOptions } from '../../dev/fixtures/runtime.ts';
import { utf8 } from '../../internal/bytes.ts';
import { Configuration } from '../configuration.ts';
import { ErrRaftShutdown } from '../errors.ts';
import type { Future } from '../future.ts';
import type { Observation } from '../node.ts';
import { AppendEntriesRequest } from '../ports/messages.ts';
import type { Raft } from '../raft.ts';
import { RaftState } from '../state.ts';
import { NodeRunner } from './node-runner.ts';
import { NODE_LIMITS } from './shared/node-limits.ts';

/** How long a shutdown waits for work in progress. */
const SHUTDOWN_TIMEOUT_MS = 10_000;

async function cluster(count: number, options: TestNodeOptions = {}) {
  const nodes = await new TestCluster().start(count, () => options);
  const leader = await nodes.leader();
  const others = nodes.nodes.filter((node) => node !== leader);
  return { nodes, time: nodes.time, leader, raft: leader.raft, others };
}

/** Counts how often each future settles. */
function countSettlements(futures: readonly Future<unknown>[]): { readonly counts: number[] } {
  const counts = futures.map(() => 0);
  futures.forEach((future, i) => {
    void future.error().then(() => {
      counts[i] = (counts[i] ?? 0) + 1;
    });
  });
  return { counts };
}

hideDefaultLog();

describe('shutdown', () => {
  it('settles every future exactly once and leaves no timer running', async () => {
    const { nodes, time, leader, raft, others } = await cluster(3);
    nodes.isolate(...others);
    const inFlight = raft.apply(utf8('in flight'));
    await time.pass(1);
    const futures: Future<unknown>[] = [
      inFlight,
      raft.barrier(60_000),
      raft.verifyLeader(),
      raft.readIndex(60_000),
      raft.addVoter('x', 'x:1', 0, 60_000),
      raft.addVoter('y', 'y:1', 0, 60_000),
      raft.snapshot(),
      raft.leadershipTransfer(),
    ];
    const waiting = raft.apply(utf8('waiting'), 60_000);
    futures.push(waiting);
    const { counts } = countSettlements(futures);
    expect(await time.error(raft.shutdown())).toBeNull();
    await time.pass(1);
    expect(counts).toEqual(futures.map(() => 1));
    expect([inFlight.outcome(), waiting.outcome()]).toEqual(['unknown', 'not-applied']);
    for (const node of others) await time.result(node.stop());
    await time.pass(0);
    const { eventsRun } = time.scheduler;
    await time.pass(10 * SHUTDOWN_TIMEOUT_MS);
    expect([time.scheduler.eventsRun - eventsRun, leader.transport.consumer().closed]).toEqual([
      0,
      true,
    ]);
  });

  it('settles the next request when an observer stops the node', async () => {
    const configuration = new Configuration();
    const meta = { version: 1, id: '', index: 1, term: 1, peers: null, size: 1 } as const;
    const snapshot = { ...meta, configuration, configurationIndex: 1 };
    const requests = [
      (raft: Raft) => raft.removeServer('z'),
      (raft: Raft) => raft.restore(snapshot, new Blob(['x']).stream()),
    ];
    for (const request of requests) {
      const { time, raft } = await cluster(1);
      const stop = ({ data }: Observation): undefined => {
        if (data.kind === 'PeerObservation') void raft.shutdown().error();
      };
      raft.registerObserver({ observe: stop });
      void raft.addNonvoter('z', 'z:1', 0, { unchecked: true }).error();
      void raft.apply(utf8('x')).error();
      // This request first flushes the requests above, which calls the observer.
      expect(await time.error(request(raft))).toEqual(ErrRaftShutdown);
    }
  });

  // Covers invariant 7: expose only durable state
  it('never reports a term that was not persisted', async () => {
    const store = new ExtendedHookedStore();
    const { nodes, time, leader, raft } = await cluster(1, { store });
    const term = raft.currentTerm();
    store.onWrite = () => Promise.reject(new Error('EIO'));
    const request = new AppendEntriesRequest({ rpcHeader: headerOf('b'), term: term + 5 });
    standaloneTransport(nodes)
      .appendEntries(leader.id, leader.address, request)
      .catch(() => {});
    await time.until(() => raft.state() === RaftState.Shutdown, 'it has stopped');
    expect(raft.currentTerm()).toBe(term);
  });

  it('waits for the write in progress and starts no queued write', async () => {
    const store = new ExtendedHookedStore();
    const { time, raft } = await cluster(1, { store });
    const gate = new Gate();
    store.onWrite = gate.pass;
    const first = raft.apply(utf8('1'));
    await time.until(() => gate.waiting === 1, 'it is being written');
    raft.apply(utf8('2'));
    await time.pass(5);
    let isDone = false;
    void raft
      .shutdown()
      .error()
      .then(() => {
        isDone = true;
      });
    await time.pass(100);
    expect(isDone).toBe(false);
    gate.releaseOne();
    await time.pass(1);
    expect([isDone, gate.waiting]).toEqual([true, 0]);
    await time.error(first);
    expect(first.outcome()).toBe('unknown');
  });

  it.each([
    ['a write to a store', 'onWrite'],
    ['the FSM', 'onApply'],
    ['a snapshot', 'onPersist'],
    ['the main loop', 'observe'],
  ])('closes the transport, settles futures and reports that %s hangs', async (what, hook) => {
    const store = new ExtendedHookedStore();
    const fsm = new ListFSM();
    const { time, leader, raft } = await cluster(1, { store, fsm });
    await time.result(raft.apply(utf8('x')));
    const { pass } = new Gate();
    if (hook === 'onWrite') store.onWrite = pass;
    if (hook === 'onApply') fsm.onApply = pass;
    if (hook === 'onPersist') fsm.onPersist = pass;
    if (hook === 'observe') raft.registerObserver({ observe: () => new Promise(() => {}) });
    const futures: Future<unknown>[] =
      hook === 'observe'
        ? [raft.addNonvoter('z', 'z:1'), raft.addNonvoter('y', 'y:1')]
        : [raft.snapshot(), raft.apply(utf8('y')), raft.barrier(60_000)];
    await time.pass(10);
    const shutdown = raft.shutdown();
    await time.pass(1);
    expect(leader.transport.consumer().closed).toBe(true);
    for (const future of futures) await time.error(future, 1);
    const error = await time.error(shutdown, SHUTDOWN_TIMEOUT_MS + 1);
    expect(error?.message).toMatch(what);
    expect(error).toMatchObject({ code: 'ERR_SHUTDOWN_INCOMPLETE' });
    expect(raft.state()).toBe(RaftState.Shutdown);
  });

  it.each([
    ['a write', 'onWrite'],
    ['the state machine', 'onApply'],
  ])('blocks a new node after a shutdown timeout until %s finishes', async (what, hook) => {
    const store = new ExtendedHookedStore();
    const fsm = new ListFSM();
    const { time, leader, raft } = await cluster(1, { store, fsm });
    const gate = new Gate();
    if (hook === 'onWrite') store.onWrite = gate.pass;
    else fsm.onApply = gate.pass;
    void raft.apply(utf8('late')).error();
    await time.pass(1);
    const error = await time.error(raft.shutdown(), SHUTDOWN_TIMEOUT_MS + 1);
    expect(error).toMatchObject({ code: 'ERR_SHUTDOWN_INCOMPLETE' });
    leader.prepareRestart(fsm);
    await expect(leader.start()).rejects.toThrow(
      `the stores or state machine are still in use: ${what} on the previous node ` +
        'has not finished; wait for it, or exit the process',
    );
    gate.open();
    await time.pass(1);
    await leader.start();
    await time.result(leader.raft.shutdown());
  });

  it('tolerates repeated calls, including through `await using`', async () => {
    const { nodes, time, raft } = await cluster(1);
    const all = Promise.all([raft.shutdown(), raft.shutdown(), raft[Symbol.asyncDispose]()]);
    await time.result(all);
    await nodes.close();
  });

  it('works during an election', async () => {
    const { nodes, time, leader, others } = await cluster(3);
    const [other] = others;
    if (other === undefined) throw new Error('no follower');
    nodes.isolate(leader);
    nodes.isolate(other);
    await time.until(() => other.raft.state() === RaftState.Candidate, 'it campaigns');
    expect(await time.error(other.raft.shutdown())).toBeNull();
    await nodes.close();
  });

  it('works with a transport that cannot be closed, or fails to close', async () => {
    for (const close of [undefined, () => Promise.reject(new Error('port is stuck'))]) {
      const { time, leader, raft } = await cluster(1);
      Object.assign(leader.transport, { close });
      const error = await time.error(raft.shutdown());
      expect(error?.message).toBe(close === undefined ? undefined : 'port is stuck');
      expect(raft.state()).toBe(RaftState.Shutdown);
    }
  });
});

// Covers invariant 1: stop at the first failed write
describe('fail-stop behavior', () => {
  // Go: hashicorp/raft#163, hashicorp/raft#503, hashicorp/raft#683
  it.each([
    ['a follower', 'throws'],
    ['a follower', 'hangs'],
    ['the leader', 'throws'],
    ['the leader', 'hangs'],
  ])('stops %s whose disk %s', async (who, how) => {
    const nodes = new TestCluster();
    const stores = [new ExtendedHookedStore(), new HookedStore(), new ExtendedHookedStore()];
    await nodes.start(3, (i) => ({ store: stores[i] ?? new HookedStore() }));
    const { time } = nodes;
    const leader = await nodes.leader();
    const victim = who === 'the leader' ? leader : nodes.nodes.find((node) => node !== leader);
    if (!(victim?.store instanceof HookedStore)) throw new Error('no victim');
    victim.store.onWrite = () => {
      if (how === 'hangs') return new Promise(() => {});
      throw new Error('bad sector');
    };
    const future = leader.raft.apply(utf8('x'));
    await time.until(() => victim.raft.state() === RaftState.Shutdown, 'it has stopped', 61_000);
    expect(victim.raft.fatal?.message).toMatch(how === 'hangs' ? /timed out/ : 'bad');
    const rest = nodes.nodes.filter((node) => node !== victim);
    expect(await time.error(victim.raft.apply(utf8('y')))).toEqual(ErrRaftShutdown);
    const next = await nodes.leader(rest);
    expect(await time.error(next.raft.apply(utf8('z')))).toBeNull();
    const error = await time.error(future);
    if (error === null) await nodes.waitForConvergence(2, rest);
    else expect([victim, future.outcome()]).toEqual([leader, 'unknown']);
    const stopped = await time.error(victim.raft.shutdown());
    expect(stopped === null).toBe(how === 'throws');
    for (const node of rest) await time.result(node.stop());
  });

  it('fails all pending requests with the cause', async () => {
    const store = new ExtendedHookedStore();
    const { nodes, time, raft } = await cluster(1, { store });
    store.onWrite = () => Promise.reject(new Error('disk is full'));
    const change = raft.addNonvoter('z', 'z:1');
    await time.pass(1);
    const apply = raft.apply(utf8('x'));
    expect((await time.error(change))?.message).toMatch('disk is full');
    expect(await time.error(apply)).toEqual(ErrRaftShutdown);
    expect(apply.outcome()).toBe('not-applied');
    expect(raft.fatal?.message).toMatch('persistKnownServers failed: disk is full');
    await nodes.close();
  });

  it('stops the node, not the process, when the FSM throws', async () => {
    const fsm = new ListFSM();
    const { nodes, time, raft } = await cluster(1, { fsm });
    fsm.onApply = () => {
      throw new Error('cannot apply');
    };
    const future = raft.apply(utf8('x'));
    expect((await time.error(future))?.message).toMatch(/: cannot apply$/);
    expect(raft.state()).toBe(RaftState.Shutdown);
    expect(raft.fatal).toMatchObject({ cause: { message: 'cannot apply' } });
    await nodes.close();
  });

  it('stops the node when its store is closed while in use', async () => {
    const store = new ExtendedHookedStore();
    const { nodes, time, raft } = await cluster(1, { store });
    for (const name of ['storeLogs', 'getLog', 'getLogRange', 'setMany', 'replaceTail'] as const) {
      Object.assign(store, {
        [name]: () => {
          throw new Error('the store is closed');
        },
      });
    }
    const future = raft.apply(utf8('x'));
    expect((await time.error(future))?.message).toMatch('the store is closed');
    expect(raft.state()).toBe(RaftState.Shutdown);
    await nodes.close();
  });

  it('stops the node and fails its requests on an error in the core', async () => {
    const { nodes, time, leader, raft } = await cluster(1);
    Object.assign(leader.clock, {
      wallTime: () => {
        throw new Error('no clock');
      },
    });
    const future = raft.apply(utf8('x'));
    expect((await time.error(future))?.message).toBe('no clock');
    expect([raft.state(), raft.fatal?.message]).toEqual([RaftState.Shutdown, 'no clock']);
    await nodes.close();
  });

  it('stops the node permanently on an invariant violation', async () => {
    const nodes = new TestCluster();
    const { config, fsm, store, snaps, transport } = nodes.add();
    const stores = { logs: store, stable: store, snaps };
    const dependencies = { config, fsm, ...stores, trans: transport, limits: NODE_LIMITS };
    const runner = await NodeRunner.start(dependencies, () => null);
    await nodes.time.pass(1);
    runner.node.lastApplied = 1000;
    runner.post({ kind: 'timer', timer: 'heartbeat' });
    runner.post({ kind: 'verify', requestID: 0 });
    await nodes.time.pass(1000);
    expect(runner.fatal?.message).toMatch('must not exceed commit index');
    expect([runner.isStopped, runner.published.role]).toEqual([true, RaftState.Shutdown]);
    expect(transport.consumer().closed).toBe(true);
    await nodes.time.result(runner.shutdown());
  });

  it('stops the node even if the logger throws', async () => {
    const fsm = new ListFSM();
    const { time, leader, raft } = await cluster(1, { fsm });
    fsm.onApply = () => {
      throw new Error('cannot apply');
    };
    Object.assign(leader.log, {
      error: () => {
        throw new Error('cannot log');
      },
    });
    expect((await time.error(raft.apply(utf8('x'))))?.message).toMatch(/: cannot apply$/);
    expect(raft.state()).toBe(RaftState.Shutdown);
    expect(await time.error(raft.shutdown())).toBeNull();
  });
});
