import { AsyncLocalStorage } from 'node:async_hooks';
import { describe, expect, it } from 'vitest';
import { type Holder, LockCluster } from '../../../dev/fixtures/replica/lock-cluster.ts';

const holding = (holders: readonly Holder[]): number[] =>
  holders.flatMap(({ lock }, index) => (lock && !lock.signal.aborted ? [index] : []));

describe('locks.request', () => {
  it('grants requests from all replicas in order, using two log entries each', async () => {
    const cluster = new LockCluster();
    const { a, b, c } = cluster;
    const holders: Holder[] = [];
    for (const process of [c, a, b, a, c, b]) {
      holders.push(process.hold('stock'));
      await cluster.run();
    }
    for (const [index, holder] of holders.entries()) {
      expect(holding(holders)).toEqual([index]);
      holder.release();
      await cluster.run();
      expect(holder.ending).toBe('released');
    }
    expect(holders.map(({ lock }) => lock?.token)).toEqual([1, 2, 3, 4, 5, 6]);
    expect(cluster.commands).toHaveLength(2 * holders.length);
  });

  it('grants shared requests together, but not ahead of a waiting exclusive request', async () => {
    const cluster = new LockCluster();
    const modes = ['shared', 'shared', 'exclusive', 'shared', 'shared'] as const;
    const holders = modes.map((mode) => cluster.a.hold('schema', { mode }));
    const releasing = async (...released: number[]): Promise<number[]> => {
      for (const index of released) holders[index]?.release();
      await cluster.run();
      return holding(holders);
    };
    expect(await releasing()).toEqual([0, 1]);
    expect(await releasing(0)).toEqual([1]);
    expect(await releasing(1)).toEqual([2]);
    expect(await releasing(2)).toEqual([3, 4]);
  });

  it('passes null with ifAvailable whenever the request would have to wait', async () => {
    const cluster = new LockCluster();
    const { a, b } = cluster;
    const shared = { ifAvailable: true, mode: 'shared' } as const;
    const holders = [a.hold('x', shared), a.hold('x', shared), a.hold('x', { ifAvailable: true })];
    a.hold('x');
    await cluster.run();
    holders.push(b.hold('x', shared), b.hold('y', shared));
    await cluster.run();
    expect(holders.map(({ lock }) => (lock ? lock.name : lock))).toEqual([
      'x',
      'x',
      null,
      null,
      'y',
    ]);
  });

  it('times out with ifAvailable when there is no quorum, and leaks no lock', async () => {
    const cluster = new LockCluster();
    cluster.a.sends = false;
    const late = cluster.a.hold('x', { ifAvailable: true });
    await cluster.run(10_010);
    expect(late).toMatchObject({ lock: undefined, ending: { code: 'ERR_TIMEOUT' } });
    cluster.a.sends = true;
    await cluster.run();
    expect(await cluster.b.locks.query()).toEqual({ held: [], pending: [] });
  });

  it('rejects with the abort reason only if aborted before the callback starts', async () => {
    const cluster = new LockCluster();
    const [early, waiting, late] = [0, 1, 2].map(() => new AbortController());
    const holders = [early, late, waiting].map((one) =>
      cluster.a.hold('x', { signal: one?.signal }),
    );
    holders.push(cluster.b.hold('x'), cluster.b.hold('x', { signal: AbortSignal.abort('before') }));
    early?.abort('at once');
    await cluster.run();
    waiting?.abort('while it waits');
    late?.abort('too late');
    await cluster.run();
    expect(holding(holders)).toEqual([1]);
    holders[1]?.release();
    await cluster.run();
    const endings = ['at once', 'released', 'while it waits', 'waits', 'before'];
    expect(holders.map(({ ending }) => ending)).toEqual(endings);
    expect(holding(holders)).toEqual([3]);
  });

  it("settles like its callback, which runs in the caller's async context", async () => {
    const cluster = new LockCluster();
    const { locks } = cluster.a;
    const context = new AsyncLocalStorage<string>();
    const all = Promise.allSettled([
      locks.request('x', () => Promise.reject(new Error('broken'))),
      context.run('mine', () => locks.request('x', () => context.getStore())),
    ]);
    await cluster.run();
    expect(await all).toMatchObject([{ reason: { message: 'broken' } }, { value: 'mine' }]);
  });

  const invalid = { name: 'TypeError', code: 'ERR_INVALID_ARGUMENT' };
  const unsupported = { name: 'NotSupportedError' };
  const { signal } = new AbortController();
  it.each([
    [[['x'], {}], invalid, /^name must be/],
    [['😀'.slice(0, 1), {}], invalid, /^name must be/],
    [['x'.repeat(1025), {}], invalid, /^name must be/],
    [['x', { ttl: '30000' }], invalid, /^ttl must be .* got "30000"/],
    [['x', { ttl: 999 }], invalid, /^ttl must be/],
    [['x', { ttl: Number.NaN }], invalid, /^ttl must be/],
    [['x', { mode: 'read' }], invalid, /^mode must be/],
    [['x', { ifAvailable: 'false' }], invalid, /^ifAvailable must be/],
    [['x', { steal: 1 }], invalid, /^steal must be/],
    [['x', { signal: {} }], invalid, /^signal must be/],
    [['x', { ifAvaliable: true }], invalid, /did you mean ifAvailable/],
    [['x', signal], invalid, /^options must be/],
    [['x', {}, 'job'], invalid, /must be a function/],
    [['-once/x', {}], unsupported, /begin with "-"/],
    [['x', { steal: true }], unsupported, /^steal/],
    [['x', { ifAvailable: true, signal }], unsupported, /ifAvailable and signal/],
  ])('rejects %j', async (args, kind, message) => {
    const { a } = new LockCluster();
    const rejected: unknown = Reflect.apply(a.locks.request, a.locks, [...args, () => {}]);
    await expect(rejected).rejects.toMatchObject(kind);
    await expect(rejected).rejects.toThrow(message);
    expect(a.unsent).toEqual([]);
  });

  it('enforces the request limit, counting aborted requests until the table drops them', async () => {
    const cluster = new LockCluster(2);
    const { a } = cluster;
    a.sends = false;
    const caller = new AbortController();
    a.hold('x', { signal: caller.signal });
    a.hold('y');
    caller.abort();
    await cluster.run();
    const third = a.hold('z');
    a.sends = true;
    await cluster.run();
    const fourth = a.hold('z');
    await cluster.run();
    expect(third.ending).toMatchObject({
      code: 'ERR_NOT_APPLIED',
      cause: { code: 'ERR_RESOURCE_EXHAUSTED' },
    });
    expect(holding([fourth])).toEqual([0]);
  });
});

it("reflects this process's latest requests and cancellations in locks.query", async () => {
  const cluster = new LockCluster();
  const { a, b } = cluster;
  const caller = new AbortController();
  b.hold('x', { mode: 'shared' });
  a.hold('gone', { signal: caller.signal });
  a.applies = false;
  await cluster.run();
  a.hold('x');
  caller.abort();
  const query = a.locks.query();
  a.applies = true;
  await cluster.run();
  expect(await query).toEqual({
    held: [{ name: 'x', mode: 'shared', clientId: 'b' }],
    pending: [{ name: 'x', mode: 'exclusive', clientId: 'a' }],
  });
});
