import { afterEach, describe, expect, it, vi } from 'vitest';
import {
  type BatchingFSM,
  type ConfigurationStore,
  defaultConfig,
  errors,
  type FSM,
  newRaft,
  type Observation,
  RaftState,
} from '../../index.ts';
import { utf8, utf8ToString } from '../../internal/bytes.ts';
import type { Future } from '../../raft/future.ts';
import { newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore } from '../../store/index.ts';
import { newInmemTransport } from '../../transport/index.ts';
import { inmemConfig, makeCluster } from '../kit/make-cluster.ts';
import { MockFSM } from '../kit/mock-fsm.ts';
import { newVirtualClock } from '../kit/virtual-clock.ts';
import { FakeRaft } from './fake-raft.ts';

describe('FakeRaft', () => {
  it('applies commands synchronously and in order, and reports their indexes', async () => {
    const fsm = new MockFSM();
    const raft = new FakeRaft(fsm);
    const futures = ['a', 'b'].map((text) => raft.apply(utf8(text)));
    expect(fsm.logs().map((bytes) => Buffer.from(bytes).toString())).toEqual(['a', 'b']);
    expect(futures.map((future) => future.index())).toEqual([2, 3]);
    expect(futures.map((future) => future.outcome())).toEqual(['applied', 'applied']);
    expect(await futures[1]).toBe(2);
    expect([raft.lastIndex(), raft.commitIndex(), raft.appliedIndex()]).toEqual([3, 3, 3]);
    expect(await raft.readIndex()).toBe(3);
  });

  it('reports its role and indexes in status()', async () => {
    const raft = new FakeRaft(new MockFSM());
    await raft.apply(utf8('a'));
    expect(raft.status()).toMatchObject({ role: 'Leader', commitIndex: 2, fsmIndex: 2 });
    raft.loseLeadership();
    expect(raft.status().role).toBe('Follower');
  });

  it('settles waitForApplied on apply, timeout, abort or shutdown', async () => {
    const raft = new FakeRaft(new MockFSM());
    raft.loseLeadership();
    await raft.waitForApplied(1);
    const next = raft.waitForApplied(3);
    const never = raft.waitForApplied(4);
    const signal = AbortSignal.abort();
    expect(await raft.waitForApplied(3, 1).error()).toMatchObject({ code: 'ERR_READ_TIMEOUT' });
    expect(await raft.waitForApplied(3, { signal }).error()).toMatchObject({ code: 'ERR_ABORTED' });
    raft.gainLeadership();
    await raft.apply(utf8('a'));
    await raft.shutdown();
    expect([await next.error(), await never.error()]).toEqual([null, new errors.ErrRaftShutdown()]);
    expect(await raft.waitForApplied(4).error()).toBeInstanceOf(errors.ErrRaftShutdown);
  });

  it('passes commands to an async state machine one at a time', async () => {
    const seen: string[] = [];
    const gates = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const fsm: FSM = {
      apply: async ({ index }) => {
        seen.push(`begin ${index}`);
        await gates[index - 2]?.promise;
        seen.push(`end ${index}`);
        return index;
      },
      snapshot: () => ({ persist: () => {}, release: () => {} }),
      restore: () => {},
    };
    const raft = new FakeRaft(fsm);
    const futures = [raft.apply(utf8('a')), raft.apply(utf8('b'))];
    const barrier = raft.barrier();
    gates[1]?.resolve();
    expect(seen).toEqual(['begin 2']);
    gates[0]?.resolve();
    expect(await Promise.all(futures)).toEqual([2, 3]);
    expect(await barrier.error()).toBeNull();
    expect(seen).toEqual(['begin 2', 'end 2', 'begin 3', 'end 3']);
  });

  it('rejects requests with ErrNotLeader until it regains leadership', async () => {
    const raft = new FakeRaft(new MockFSM(), { self: { id: 'a', address: 'a:1' } });
    expect(await raft.leaderCh().receive()).toEqual({ done: false, value: true });
    const observed: unknown[] = [];
    raft.registerObserver({ observe: ({ data }) => void observed.push(data) });
    raft.loseLeadership({ id: 'b', address: 'b:1' });
    expect([raft.state(), raft.leader()]).toEqual([RaftState.Follower, 'b:1']);
    expect(await raft.leaderCh().receive()).toEqual({ done: false, value: false });
    const rejected = raft.apply(utf8('x'));
    expect(await rejected.error()).toBeInstanceOf(errors.ErrNotLeader);
    for (const request of [raft.barrier(), raft.verifyLeader(), raft.readIndex()]) {
      expect(await request.error()).toBeInstanceOf(errors.ErrNotLeader);
    }
    expect(await raft.addVoter('c', 'c:1').error()).toBeInstanceOf(errors.ErrNotLeader);
    raft.gainLeadership();
    expect(await raft.leaderCh().receive()).toEqual({ done: false, value: true });
    expect([raft.currentTerm(), raft.leaderWithID()]).toEqual([3, { id: 'a', address: 'a:1' }]);
    expect(await raft.apply(utf8('y')).error()).toBeNull();
    expect(observed).toMatchObject([
      { kind: 'RaftState', state: RaftState.Follower },
      { kind: 'LeaderObservation', leaderID: 'b' },
      { kind: 'RaftState', state: RaftState.Leader },
      { kind: 'LeaderObservation', leaderID: 'a' },
    ]);
  });

  it('fails in-flight commands on leadership loss or shutdown', async () => {
    const gate = Promise.withResolvers<void>();
    const slow: FSM = {
      apply: () => gate.promise,
      snapshot: () => ({ persist: () => {}, release: () => {} }),
      restore: () => {},
    };
    for (const [end, error] of [
      [(raft: FakeRaft) => raft.loseLeadership(), new errors.ErrLeadershipLost()],
      [(raft: FakeRaft) => void raft.shutdown(), new errors.ErrRaftShutdown()],
    ] as const) {
      const raft = new FakeRaft(slow);
      const future = raft.apply(utf8('x'));
      end(raft);
      expect(await future.error()).toEqual(error);
    }
    gate.resolve();
  });

  it('notifies observers once per leader change, until they are deregistered', async () => {
    const raft = new FakeRaft(new MockFSM());
    const observed: string[] = [];
    const observer = { observe: ({ data }: Observation) => void observed.push(data.kind) };
    raft.registerObserver(observer);
    for (let i = 0; i < 2; i += 1) raft.loseLeadership({ id: 'b', address: 'b:1' });
    expect(observed).toEqual(['RaftState', 'LeaderObservation']);
    expect(await raft.leaderCh().receive()).toEqual({ done: false, value: false });
    raft.deregisterObserver(observer);
    raft.loseLeadership();
    expect(observed).toHaveLength(2);
    await raft.shutdown();
    expect(await raft.leaderCh().receive()).toMatchObject({ done: true });
  });

  it('reaches the read index of a term that began while the state machine was busy', async () => {
    const gate = Promise.withResolvers<void>();
    const raft = new FakeRaft(Object.assign(new MockFSM(), { apply: () => gate.promise }));
    raft.apply(utf8('x'));
    raft.loseLeadership();
    raft.gainLeadership();
    gate.resolve();
    await raft.waitForApplied(await raft.readIndex());
    expect(raft.status().fsmIndex).toBe(3);
  });

  it.each<[string, (raft: FakeRaft) => Future]>([
    ['apply', (raft) => raft.apply(utf8('x'))],
    ['verifyLeader', (raft) => raft.verifyLeader()],
    ['readIndex', (raft) => raft.readIndex()],
    ['addVoter', (raft) => raft.addVoter('b', 'b:1')],
  ])('lets the event loop turn while a failed %s is retried', async (_name, call) => {
    const raft = new FakeRaft(new MockFSM(), { isLeader: false });
    setImmediate(() => raft.gainLeadership());
    let attempts = 1;
    while (attempts < 1000 && (await call(raft).error()) !== null) attempts += 1;
    expect(attempts).toBeLessThan(1000);
  });

  it('starts each term with a no-op entry', async () => {
    const raft = new FakeRaft(new MockFSM());
    raft.loseLeadership();
    raft.gainLeadership();
    expect([raft.lastIndex(), raft.appliedIndex()]).toEqual([2, 2]);
    expect(raft.apply(utf8('a')).index()).toBe(3);
  });

  it('copies commands and configs, so that later mutations have no effect', async () => {
    const gate = Promise.withResolvers<void>();
    const seen: string[] = [];
    const fsm: FSM = {
      apply: async ({ data }) => {
        await gate.promise;
        seen.push(utf8ToString(data));
      },
      snapshot: () => ({ persist: () => {}, release: () => {} }),
      restore: () => {},
    };
    const raft = new FakeRaft(fsm);
    const command = utf8('b');
    const futures = [raft.apply(utf8('a')), raft.apply(command)];
    command.fill(0);
    gate.resolve();
    await Promise.all(futures);
    expect(seen).toEqual(['a', 'b']);
    const config = { ...raft.reloadableConfig(), trailingLogs: 7 };
    raft.reloadConfig(config);
    config.trailingLogs = 8;
    expect(raft.reloadableConfig().trailingLogs).toBe(7);
  });

  it('leaves the state unchanged if checkRestore rejects a snapshot', async () => {
    const checkRestore = () => Promise.reject(new Error('not mine'));
    const fsm = Object.assign(new MockFSM(), { checkRestore });
    const raft = new FakeRaft(fsm);
    await raft.barrier();
    const taken = raft.snapshot();
    await taken;
    await raft.apply(utf8('later'));
    const { meta, reader } = await taken.open();
    await expect(raft.restore(meta, reader)).rejects.toThrow('not mine');
    expect(fsm.logs()).toHaveLength(1);
  });

  it('uses applyBatch or storeConfiguration if available, and propagates FSM errors', async () => {
    const configurations: number[] = [];
    const error = new Error('no');
    const fsm: BatchingFSM & ConfigurationStore = {
      apply: () => 'one by one',
      applyBatch: ([log]) => {
        if (utf8ToString(log?.data ?? null) === 'bad') throw error;
        return ['as a batch'];
      },
      storeConfiguration: (index) => void configurations.push(index),
      snapshot: () => ({ persist: () => {}, release: () => {} }),
      restore: () => {},
    };
    const raft = new FakeRaft(fsm);
    expect(await raft.apply(utf8('good'))).toBe('as a batch');
    // As on a real node, configurations go to applyBatch() if the state machine has it.
    await raft.addVoter('b', 'b:1');
    expect(configurations).toEqual([]);
    expect((await raft.apply(utf8('bad')).error())?.cause).toBe(error);
    const { applyBatch: _, ...oneByOne } = fsm;
    await new FakeRaft(oneByOne).addVoter('b', 'b:1');
    expect(configurations).toEqual([2]);
  });

  it('copies each snapshot chunk and releases the snapshot', async () => {
    let released = 0;
    const piece = new Uint8Array(1);
    const raft = new FakeRaft({
      apply: () => null,
      snapshot: () => ({
        persist: async (sink) => {
          for (const at of [1, 2]) await sink.write(piece.fill(at));
        },
        release: () => {
          released += 1;
        },
      }),
      restore: () => {},
    });
    await raft.barrier();
    const taken = raft.snapshot();
    await taken;
    const bytes: number[] = [];
    for await (const chunk of (await taken.open()).reader) bytes.push(...chunk);
    expect([bytes, released]).toEqual([[1, 2], 1]);
  });

  it('supports membership changes and leadership transfer', async () => {
    const raft = new FakeRaft(new MockFSM());
    expect((await raft.leadershipTransfer().error())?.message).toBe('cannot find peer');
    await raft.addVoter('b', 'b:1');
    const stale = await raft.addVoter('c', 'c:1', 1).error();
    expect(stale?.message).toMatch(/configuration changed since 1/);
    const ids = raft
      .getConfiguration()
      .configuration()
      .servers.map(({ id }) => id);
    expect(ids).toEqual(['fake', 'b']);
    await raft.leadershipTransfer();
    expect(raft.leader()).toBe('b:1');
    const follower = new FakeRaft(new MockFSM(), { isLeader: false });
    expect(await follower.leadershipTransfer().error()).toBeInstanceOf(errors.ErrNotLeader);
  });

  it('takes a snapshot that another FakeRaft can restore', async () => {
    const raft = new FakeRaft(new MockFSM());
    await raft.apply(utf8('a'));
    const taken = raft.snapshot();
    await taken;
    const { meta, reader } = await taken.open();
    expect(meta.index).toBe(2);
    await expect(taken.open()).rejects.toThrow('no snapshot available');
    const fsm = new MockFSM();
    await new FakeRaft(fsm).restore(meta, reader);
    expect(fsm.logs()).toHaveLength(1);
  });

  it('fails a restore if the state machine returns an error', async () => {
    const source = new FakeRaft(new MockFSM());
    await source.barrier();
    const taken = source.snapshot();
    await taken;
    const { meta, reader } = await taken.open();
    const restore: () => void = () => new Error('not mine');
    const raft = new FakeRaft(Object.assign(new MockFSM(), { restore }));
    await expect(raft.restore(meta, reader)).rejects.toThrow('not mine');
  });

  it('rejects requests and closes leaderCh after shutdown', async () => {
    const raft = new FakeRaft(new MockFSM());
    await raft.shutdown();
    expect(raft.state()).toBe(RaftState.Shutdown);
    expect(await raft.apply(utf8('x')).error()).toBeInstanceOf(errors.ErrRaftShutdown);
    expect(await raft.snapshot().error()).toBeInstanceOf(errors.ErrRaftShutdown);
    raft.gainLeadership();
    expect(raft.state()).toBe(RaftState.Shutdown);
    const notifications = await Array.fromAsync(raft.leaderCh());
    expect(notifications).toEqual([false]);
  });
});

describe('newRaft with fake timers', () => {
  afterEach(() => {
    vi.useRealTimers();
  });

  async function start(config: object) {
    const lines: string[] = [];
    const logger = {
      trace() {},
      debug() {},
      info() {},
      warn: (_fields: object, text: string) => void lines.push(text),
      error() {},
    };
    const [, trans] = newInmemTransport('a');
    const store = newInmemStore();
    const full = { ...defaultConfig(), localID: 'a', logger, ...config };
    const snaps = newInmemSnapshotStore();
    const raft = await newRaft(full, new MockFSM(), store, store, snaps, trans);
    await raft.shutdown();
    return lines.filter((line) => line.includes('fake'));
  }

  it('logs a warning, or rejects if strictTestGuard is set', async () => {
    expect(await start({ strictTestGuard: true })).toEqual([]);
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    expect(await start({})).toEqual([expect.stringMatching(/^fake timers are installed/)]);
    await expect(start({ strictTestGuard: true })).rejects.toMatchObject({
      code: 'ERR_FAKE_TIMERS',
    });
  });

  it('fails makeCluster with the remedy, which works', async () => {
    vi.useFakeTimers();
    await expect(makeCluster(3)).rejects.toMatchObject({
      code: 'ERR_FAKE_TIMERS',
      message: expect.stringContaining('newVirtualClock'),
    });
    const cluster = await makeCluster(3, { ...inmemConfig(), clock: newVirtualClock() });
    await (await cluster.leader()).barrier();
    await cluster.close();
  });

  it('does not warn if the node has a custom clock', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    expect(await start({ strictTestGuard: true, clock: newVirtualClock() })).toEqual([]);
  });
});
