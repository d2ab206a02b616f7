import { describe, expect, it } from 'vitest';
import {
  type ClusterWithLeader,
  firstOf,
  startWithLeader,
} from '../../../dev/fixtures/behavior.ts';
import { ExtendedHookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, ListFSM } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import {
  ErrAbortedByRestore,
  ErrEnqueueTimeout,
  ErrLeadershipLost,
  ErrLeadershipTransferInProgress,
  ErrNotLeader,
  ErrRaftShutdown,
} from '../../errors.ts';
import type { ApplyFuture, ApplyOutcome } from '../../future.ts';

/** A submitted command and its cluster. */
interface Case {
  readonly future: ApplyFuture;
  readonly led: ClusterWithLeader;
}

const x = utf8('x');

/** Starts a cluster and partitions its leader, so that it cannot commit. */
async function withPartitionedLeader(count = 3): Promise<ClusterWithLeader> {
  const cluster = await startWithLeader(count);
  cluster.nodes.isolate(cluster.leader);
  return cluster;
}

/** A leader whose disk is blocked until the gate is opened. */
async function withBlockedDisk() {
  const store = new ExtendedHookedStore();
  const cluster = await startWithLeader(1, { store, config: { diskTimeout: 500 } });
  const gate = new Gate();
  store.onWrite = gate.pass;
  return { ...cluster, gate, store };
}

/** A node whose main loop is blocked by an observer. */
async function withBlockedMainLoop(): Promise<
  ClusterWithLeader & { readonly release: () => void }
> {
  const cluster = await startWithLeader(1);
  const gate = new Gate();
  let isFirst = true;
  cluster.raft.registerObserver({
    observe: () => {
      if (!isFirst) return undefined;
      isFirst = false;
      return Promise.resolve(gate.pass());
    },
  });
  cluster.raft.addNonvoter('z', 'z:1', 0, { unchecked: true });
  await cluster.time.pass(1);
  return { ...cluster, release: () => gate.open() };
}

const cases: Record<string, [() => Promise<Case>, unknown, ApplyOutcome]> = {
  'is applied': [
    async () => {
      const cluster = await startWithLeader(1);
      return { future: cluster.raft.apply(x), led: cluster };
    },
    null,
    'applied',
  ],
  'is submitted to a follower': [
    async () => {
      const cluster = await startWithLeader(3);
      const [other] = firstOf(cluster.others, 1);
      return { future: other.raft.apply(x), led: cluster };
    },
    ErrNotLeader,
    'not-applied',
  ],
  'is submitted after shutdown': [
    async () => {
      const cluster = await startWithLeader(1);
      await cluster.time.result(cluster.raft.shutdown());
      return { future: cluster.raft.apply(x), led: cluster };
    },
    ErrRaftShutdown,
    'not-applied',
  ],
  'is queued when the node is shut down': [
    async () => {
      const cluster = await withBlockedMainLoop();
      const future = cluster.raft.apply(x);
      await cluster.time.pass(1);
      cluster.raft.shutdown();
      cluster.release();
      return { future, led: cluster };
    },
    ErrRaftShutdown,
    'not-applied',
  ],
  'is in flight when the node is shut down': [
    async () => {
      const cluster = await withPartitionedLeader();
      const future = cluster.raft.apply(x);
      await cluster.time.pass(1);
      cluster.raft.shutdown();
      return { future, led: cluster };
    },
    ErrLeadershipLost,
    'unknown',
  ],
  'waits for the FSM when the node is shut down': [
    async () => {
      const gate = new Gate();
      const fsm = new ListFSM();
      const cluster = await startWithLeader(1, { fsm });
      fsm.onApply = gate.pass;
      const future = cluster.raft.apply(x);
      await cluster.time.until(() => cluster.raft.commitIndex() === 3);
      cluster.raft.shutdown();
      await cluster.time.pass(1);
      gate.open();
      return { future, led: cluster };
    },
    ErrRaftShutdown,
    'unknown',
  ],
  'times out in the queue': [
    async () => {
      const cluster = await withBlockedMainLoop();
      const future = cluster.raft.apply(x, 100);
      await cluster.time.error(future);
      cluster.release();
      return { future, led: cluster };
    },
    ErrEnqueueTimeout,
    'not-applied',
  ],
  'is in flight when leadership is lost': [
    async () => {
      const cluster = await withPartitionedLeader();
      return { future: cluster.raft.apply(x), led: cluster };
    },
    ErrLeadershipLost,
    'unknown',
  ],
  'is submitted during a leadership transfer': [
    async () => {
      const cluster = await startWithLeader(3);
      const [target] = firstOf(cluster.others, 1);
      cluster.nodes.isolate(target);
      await cluster.time.result(cluster.raft.apply(utf8('behind')));
      cluster.raft.leadershipTransferToServer(target.id, target.address);
      await cluster.time.pass(1);
      return { future: cluster.raft.apply(x), led: cluster };
    },
    ErrLeadershipTransferInProgress,
    'not-applied',
  ],
  'is in flight during a restore': [
    async () => {
      const store = new ExtendedHookedStore();
      const cluster = await startWithLeader(1, { store });
      const { raft, time } = cluster;
      await time.result(raft.apply(utf8('before')));
      const taken = raft.snapshot();
      await time.result(taken);
      const { meta, reader } = await taken.open();
      const gate = new Gate();
      store.onWrite = gate.pass;
      const future = raft.apply(x);
      await time.pass(1);
      const restore = raft.restore(meta, reader);
      await time.pass(1);
      gate.open();
      await time.error(restore);
      return { future, led: cluster };
    },
    ErrAbortedByRestore,
    'unknown',
  ],
  'fails to be persisted': [
    async () => {
      const cluster = await withBlockedDisk();
      cluster.store.onWrite = () => {
        throw new Error('disk is gone');
      };
      return { future: cluster.raft.apply(x), led: cluster };
    },
    expect.objectContaining({ message: expect.stringContaining('disk is gone') }),
    'unknown',
  ],
  'is submitted after a fatal error': [
    async () => {
      const cluster = await withBlockedDisk();
      cluster.store.onWrite = () => {
        throw new Error('disk is gone');
      };
      await cluster.time.error(cluster.raft.apply(x));
      return { future: cluster.raft.apply(x), led: cluster };
    },
    ErrRaftShutdown,
    'not-applied',
  ],
  'makes the FSM throw': [
    async () => {
      const fsm = new ListFSM();
      const cluster = await startWithLeader(1, { fsm });
      fsm.onApply = () => {
        throw new Error('mistake');
      };
      return { future: cluster.raft.apply(x), led: cluster };
    },
    expect.objectContaining({ message: expect.stringContaining('mistake') }),
    'unknown',
  ],
  'has an already aborted signal': [
    async () => {
      const cluster = await startWithLeader(1);
      const signal = AbortSignal.abort(new Error('too late'));
      return { future: cluster.raft.apply(x, { signal }), led: cluster };
    },
    expect.objectContaining({ code: 'ERR_ABORTED' }),
    'not-applied',
  ],
  'is aborted while queued': [
    async () => {
      const cluster = await withBlockedMainLoop();
      const caller = new AbortController();
      const future = cluster.raft.apply(x, { signal: caller.signal });
      await cluster.time.pass(1);
      caller.abort();
      cluster.release();
      return { future, led: cluster };
    },
    expect.objectContaining({ code: 'ERR_ABORTED' }),
    'not-applied',
  ],
  'is aborted in flight': [
    async () => {
      const cluster = await withPartitionedLeader();
      const caller = new AbortController();
      const future = cluster.raft.apply(x, { signal: caller.signal });
      await cluster.time.pass(1);
      caller.abort();
      return { future, led: cluster };
    },
    expect.objectContaining({ code: 'ERR_ABORTED' }),
    'unknown',
  ],
};

/** Heals the network, and returns the most times that any node applied the command. */
async function timesApplied({ nodes, time }: ClusterWithLeader): Promise<number> {
  nodes.connect();
  await time.pass(2000);
  return Math.max(...nodes.nodes.map((node) => node.applied.filter((c) => c === 'x').length));
}

describe('ApplyFuture.outcome', () => {
  it.each(Object.entries(cases))(
    'is correct for a command that %s',
    async (_what, [make, ...expected]) => {
      const [error, outcome] = expected;
      const { future, led: cluster } = await make();
      expect(await cluster.time.error(future)).toEqual(error);
      expect(future.outcome()).toBe(outcome);
      const times = await timesApplied(cluster);
      if (outcome === 'applied') expect(times).toBe(1);
      if (outcome === 'not-applied') expect(times).toBe(0);
      expect(times).toBeLessThanOrEqual(1);
      expect(future.outcome()).toBe(outcome);
      await cluster.nodes.close();
    },
  );

  it('stays unknown for a command that is applied after being aborted in flight', async () => {
    const cluster = await startWithLeader(3);
    cluster.nodes.isolate(cluster.leader);
    const caller = new AbortController();
    const future = cluster.raft.apply(x, { signal: caller.signal });
    await cluster.time.pass(1);
    caller.abort(new Error('enough'));
    const error = await cluster.time.error(future);
    expect(error).toMatchObject({ code: 'ERR_ABORTED', cause: caller.signal.reason });
    expect(error?.message).toBe('aborted by the caller: enough');
    cluster.nodes.connect();
    await cluster.nodes.waitForConvergence(1);
    expect([future.outcome(), future.response()]).toEqual(['unknown', undefined]);
    await cluster.nodes.close();
  });
});

describe('commands queued for the FSM', () => {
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

describe('a partitioned leader', () => {
  it('reports the outcome of a lost write as unknown', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    nodes.isolate(leader);
    const lost = raft.apply(utf8('lost'));
    expect([await time.error(lost), lost.outcome()]).toEqual([ErrLeadershipLost, 'unknown']);
    await nodes.leader(others);
    await nodes.close();
  });
});
