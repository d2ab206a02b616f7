import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { beforeNextSinkCloses, firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ErrEnqueueTimeout, ErrNotLeader } from '../../errors.ts';
import type { Raft } from '../../raft.ts';
import { NODE_LIMITS } from '../../runtime/shared/node-limits.ts';
import type { Timeout } from '../../timeout.ts';

const x = utf8('x');
const aborted = expect.objectContaining({ code: 'ERR_ABORTED' });
const meta = { version: 1, index: 1, size: 2 } as never;

async function* stalledReader(): AsyncGenerator<Uint8Array> {
  await new Promise<never>(() => {});
  yield x;
}

/** Every call that takes a timeout. */
const calls: Record<string, (raft: Raft, timeout: Timeout) => PromiseLike<unknown>> = {
  apply: (raft, timeout) => raft.apply(x, timeout),
  applyLog: (raft, timeout) => raft.applyLog({ data: x }, timeout),
  barrier: (raft, timeout) => raft.barrier(timeout),
  readIndex: (raft, timeout) => raft.readIndex(timeout),
  addVoter: (raft, timeout) => raft.addVoter('z', 'z:1', 0, timeout),
  addNonvoter: (raft, timeout) => raft.addNonvoter('z', 'z:1', 0, timeout),
  demoteVoter: (raft, timeout) => raft.demoteVoter('z', 0, timeout),
  removeServer: (raft, timeout) => raft.removeServer('z', 0, timeout),
  restore: (raft, timeout) => raft.restore(meta, stalledReader(), timeout),
};

describe.each(Object.entries(calls))('%s', (_name, call) => {
  it('rejects immediately on abort, and removes its abort listener', async () => {
    const cluster = await startWithLeader(3);
    cluster.nodes.isolate(cluster.leader);
    const caller = new AbortController();
    const future = call(cluster.raft, { timeout: 60_000, signal: caller.signal });
    await cluster.time.pass(1);
    const before = cluster.time.scheduler.nowMs;
    caller.abort('enough');
    await expect(cluster.time.result(future)).rejects.toEqual(aborted);
    expect(cluster.time.scheduler.nowMs - before).toBeLessThanOrEqual(1);
    expect(getEventListeners(caller.signal, 'abort')).toHaveLength(0);
    await cluster.nodes.close();
  });

  it('has no effect if the signal is already aborted', async () => {
    const cluster = await startWithLeader(1);
    const last = cluster.raft.lastIndex();
    const future = call(cluster.raft, { signal: AbortSignal.abort(new Error('too late')) });
    await expect(cluster.time.result(future)).rejects.toMatchObject({
      code: 'ERR_ABORTED',
      message: 'aborted by the caller: too late',
      cause: { message: 'too late' },
    });
    await cluster.time.pass(100);
    expect(cluster.raft.lastIndex()).toBe(last);
    await cluster.nodes.close();
  });

  it('removes its abort listener once settled', async () => {
    const cluster = await startWithLeader(3);
    const [other] = firstOf(cluster.others, 1);
    const caller = new AbortController();
    const future = call(other.raft, { signal: caller.signal });
    expect(getEventListeners(caller.signal, 'abort')).toHaveLength(1);
    await expect(cluster.time.result(future)).rejects.toEqual(ErrNotLeader);
    expect(getEventListeners(caller.signal, 'abort')).toHaveLength(0);
    await cluster.nodes.close();
  });

  it.each([
    [-1, /^timeout must be a number of milliseconds, or 0 for no limit, got -1$/],
    [Number.NaN, /^timeout must be .*, got NaN$/],
    [Number.POSITIVE_INFINITY, /^timeout must be .*, got Infinity$/],
    ['100', /^timeout must be .*, got "100"$/],
    [null, /^timeout must be .*, got null$/],
    [{ timeout: '100' }, /^timeout must be .*, got "100"$/],
    [{ signal: 'stop' }, /^signal must be an AbortSignal, got "stop"$/],
    [{ signal: {} }, /^signal must be an AbortSignal, got an object$/],
  ])('rejects the invalid timeout %o without side effects', async (timeout, message) => {
    const cluster = await startWithLeader(1);
    const last = cluster.raft.lastIndex();
    expect(() => call(cluster.raft, timeout as never)).toThrow(
      expect.objectContaining({ code: 'ERR_INVALID_ARGUMENT' }),
    );
    expect(() => call(cluster.raft, timeout as never)).toThrow(message);
    await cluster.time.pass(10);
    expect(cluster.raft.lastIndex()).toBe(last);
    await cluster.nodes.close();
  });
});

describe('an AbortSignal', () => {
  it('does not disable a timeout passed along with it', async () => {
    const cluster = await startWithLeader(3);
    cluster.nodes.isolate(...cluster.others);
    const { signal } = new AbortController();
    cluster.raft.addNonvoter('y', 'y:1');
    const late = cluster.raft.addNonvoter('z', 'z:1', 0, { timeout: 5, signal });
    expect(await cluster.time.error(late)).toEqual(ErrEnqueueTimeout);
    await cluster.nodes.close();
  });

  it('removes a queued membership change, so the next one proceeds', async () => {
    const cluster = await startWithLeader(3);
    const { raft, time, nodes, others } = cluster;
    nodes.isolate(...others);
    const caller = new AbortController();
    const first = raft.addNonvoter('x', 'x:1');
    const gone = raft.addNonvoter('y', 'y:1', 0, { signal: caller.signal });
    const last = raft.addNonvoter('z', 'z:1');
    await time.pass(1);
    caller.abort();
    nodes.connect();
    expect(await time.error(gone)).toEqual(aborted);
    expect([await time.error(first), await time.error(last)]).toEqual([null, null]);
    const { servers } = raft.getConfiguration().configuration();
    expect(servers.map(({ id }) => id)).toEqual(['a', 'b', 'c', 'x', 'z']);
    await nodes.close();
  });

  it('frees the capacity that aborted requests used in a full queue', async () => {
    const limits = { ...NODE_LIMITS, waitingBytes: 100 * 512 };
    const { raft, time, nodes, others } = await startWithLeader(3, { limits });
    nodes.isolate(...others);
    const caller = new AbortController();
    const { signal } = caller;
    raft.addNonvoter('y', 'y:1');
    await time.pass(1);
    for (let i = 0; i < 100; i += 1) raft.removeServer('nobody', 0, { signal });
    expect(await time.error(raft.removeServer('one too many'))).toEqual(ErrEnqueueTimeout);
    caller.abort();
    nodes.connect();
    expect(await time.error(raft.addNonvoter('z', 'z:1'))).toBeNull();
    await nodes.close();
  });

  it('aborts thousands of calls through a single listener', async () => {
    const cluster = await startWithLeader(3);
    cluster.nodes.isolate(cluster.leader);
    const caller = new AbortController();
    const { signal } = caller;
    const futures = Array.from({ length: 5000 }, () => cluster.raft.apply(x, { signal }));
    await cluster.time.pass(1);
    expect(getEventListeners(signal, 'abort')).toHaveLength(1);
    caller.abort();
    for (const future of futures) expect(await future.error()).toEqual(aborted);
    await cluster.nodes.close();
  });

  it('aborts a restore, closing its reader and unblocking commands', async () => {
    const cluster = await startWithLeader(1);
    const { raft, time, nodes, leader } = cluster;
    let isClosed = false;
    const reader = (async function* () {
      try {
        yield utf8('[');
        await new Promise<never>(() => {});
      } finally {
        isClosed = true;
      }
    })();
    const source = {
      [Symbol.asyncIterator]: () => ({
        next: () => reader.next(),
        return: async () => {
          isClosed = true;
          return { done: true as const, value: undefined };
        },
      }),
    };
    const caller = new AbortController();
    const restore = raft.restore(meta, source, { signal: caller.signal });
    await time.pass(5);
    const waiting = raft.apply(x);
    caller.abort();
    expect(await time.error(restore)).toEqual(aborted);
    expect(await time.error(waiting)).toBeNull();
    expect([isClosed, leader.applied, await leader.snaps.list()]).toEqual([true, ['x'], []]);
    await nodes.close();
  });

  it('aborts a restore even while its no-op entry waits for a quorum', async () => {
    const { raft, time, nodes, leader } = await startWithLeader(3);
    beforeNextSinkCloses(leader, () => nodes.isolate(leader));
    const last = raft.lastIndex();
    const caller = new AbortController();
    const bytes = (async function* () {
      yield utf8('[]');
    })();
    const restore = raft.restore(meta, bytes, { signal: caller.signal });
    await time.until(
      () => raft.lastIndex() === last + 2,
      'the entry after the restore is appended',
    );
    caller.abort();
    expect(await time.error(restore)).toEqual(aborted);
    expect(leader.isLeader).toBe(true);
    await nodes.close();
  });

  it('cancels the sink of an aborted restore exactly once', async () => {
    const { raft, time, nodes, leader } = await startWithLeader(1);
    const { snaps } = leader;
    const creating = snaps.create.bind(snaps);
    let canceled = 0;
    snaps.create = async (...args) => {
      const sink = await creating(...args);
      const canceling = sink.cancel.bind(sink);
      sink.cancel = () => {
        canceled += 1;
        return canceling();
      };
      return sink;
    };
    const caller = new AbortController();
    const restore = raft.restore(meta, stalledReader(), { signal: caller.signal });
    await time.pass(5);
    caller.abort();
    expect(await time.error(restore)).toEqual(aborted);
    await time.pass(5);
    expect(canceled).toBe(1);
    await nodes.close();
  });
});
