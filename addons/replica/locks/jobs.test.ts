import { describe, expect, it, vi } from 'vitest';
import { LockCluster, type LockProcess } from '../../../dev/fixtures/replica/lock-cluster.ts';
import { RaftError } from '../../../internal/raft-error.ts';

const CLOSED = new RaftError('ERR_RAFT_SHUTDOWN', 'this replica is closed');
const LOST = { code: 'ERR_LOCK_LOST', message: expect.stringMatching(/ttl (is|of) 3000 ms/) };
const ttl = 3000;

/** Creates a cluster, and helpers that record job progress and call results in `events`. */
function setup() {
  const cluster = new LockCluster();
  const events: unknown[] = [];
  /** Runs for `ms`, or with `honorsSignal` until its signal is aborted. */
  const job = (process: LockProcess, ms: number, honorsSignal = false) => {
    return async (signal: AbortSignal): Promise<string> => {
      const { name } = process.clock;
      events.push(`${name} begins`);
      for (let left = ms; left > 0 && !(honorsSignal && signal.aborted); left -= 100) {
        await process.clock.sleep(100);
      }
      events.push(`${name} ends`);
      return name;
    };
  };
  const track = (call: Promise<unknown>): void => {
    void call.then(
      (result) => events.push({ result }),
      (error: unknown) => events.push(error),
    );
  };
  return { cluster, ...cluster, events, job, note: track };
}

describe('once', () => {
  it('records the job, releases its lock and resolves its waiters in one entry', async () => {
    const { cluster, a, b, c, events, job, note: track } = setup();
    for (const process of [a, b]) track(process.jobs.once('report', job(process, 500), {}));
    await cluster.run(600);
    expect(cluster.commands.map(({ kind }) => kind)).toEqual(['request', 'request', 'record']);
    track(c.jobs.once('report', job(c, 500), {}));
    await cluster.run();
    expect(events.slice(0, 2)).toEqual(['a begins', 'a ends']);
    expect(events.slice(2)).toEqual([
      { result: undefined },
      { result: 'a' },
      { result: undefined },
    ]);
  });

  it('does not record a job whose signal was aborted, even if its lock is still held', async () => {
    const { cluster, a, b, events, job, note: track } = setup();
    for (const one of [a, b]) track(one.jobs.once('report', job(one, 1000, true), { ttl }));
    await cluster.run(200);
    a.clock.pause();
    await cluster.run(2500);
    a.clock.resume();
    await cluster.run(1500);
    expect(events).toContainEqual(expect.objectContaining(LOST));
    expect(events.at(-1)).toEqual({ result: 'b' });
  });

  it('rejects if the lock expires before the completion record is applied', async () => {
    const { cluster, a, b, events, job, note: track } = setup();
    track(a.jobs.once('report', job(a, 100), { ttl }));
    await cluster.run(50);
    a.sends = false;
    await cluster.run(4000);
    a.sends = true;
    await cluster.run();
    track(b.jobs.once('report', job(b, 100), { ttl }));
    await cluster.run(200);
    expect(events).toMatchObject(['a begins', 'a ends', LOST, 'b begins', 'b ends', {}]);
  });

  it('rejects with ERR_OUTCOME_UNKNOWN if the completion record is not confirmed', async () => {
    const { cluster, a, events, job, note: track } = setup();
    track(a.jobs.once('report', job(a, 100), { ttl }));
    await cluster.run(50);
    a.applies = false;
    await cluster.run(14_000);
    expect(events.at(-1)).toMatchObject({ code: 'ERR_OUTCOME_UNKNOWN' });
  });

  it.each([
    ['retry', ['b begins', 'b ends', { result: 'b' }]],
    ['skip', [{ result: undefined }]],
  ])('honors interrupted: %s after a job throws', async (interrupted, then) => {
    const { cluster, a, b, events, job, note: track } = setup();
    const broken = async () => {
      await a.clock.sleep(500);
      throw new Error('broken');
    };
    const failing = a.jobs.once('report', broken, { interrupted }).catch(String);
    await cluster.run(100);
    track(b.jobs.once('report', job(b, 100), { interrupted }));
    await cluster.run(100);
    expect(events).toEqual([]);
    await cluster.run(1000);
    expect([await failing, events]).toEqual(['Error: broken', then]);
  });

  it('remembers a job for `retention`, regardless of wall-clock jumps', async () => {
    const { cluster, a, b } = setup();
    const runs: string[] = [];
    const once = async (process: LockProcess, name: string): Promise<void> => {
      void process.jobs.once(name, () => runs.push(name), { retention: 2000 });
      await cluster.run();
    };
    await once(a, 'report');
    b.clock.jump(3_600_000);
    await once(b, 'second');
    await once(a, 'report');
    await cluster.run(2000);
    await once(b, 'third');
    await once(a, 'report');
    expect(runs).toEqual(['report', 'second', 'third', 'report']);
  });

  it('runs a job again, once, when `retention` expires without other traffic', async () => {
    const { cluster, a, b, c } = setup();
    let runs = 0;
    const callAfter = async (ms: number): Promise<number> => {
      await cluster.run(ms);
      for (const { jobs } of [a, b, c]) void jobs.once('report', () => runs++, { retention: 2000 });
      await cluster.run();
      return runs;
    };
    expect(await callAfter(0)).toBe(1);
    expect(await callAfter(1950)).toBe(1);
    expect(await callAfter(50)).toBe(2);
    expect(await callAfter(1950)).toBe(2);
  });

  it("ignores the leader's elapsed time if another job was recorded since", async () => {
    const cluster = new LockCluster();
    const { a, b } = cluster;
    await cluster.run(5000);
    await b.jobs.adoptLeaderTime(async () => a.jobs.pendingTick);
    let runs = 0;
    void a.jobs.once('report', () => runs++, { retention: 2000 });
    await cluster.run();
    void b.jobs.once('other', () => {}, {});
    await cluster.run();
    void b.jobs.once('report', () => runs++, { retention: 2000 });
    await cluster.run();
    expect(runs).toBe(1);
  });

  it('saves the elapsed part of `retention`, so that a restart does not lose it', async () => {
    const { cluster, a, b } = setup();
    a.isLeader = true;
    void b.jobs.once('report', () => {}, {});
    await cluster.run();
    vi.spyOn(a.clock, 'monotonicMs').mockReturnValue(3_600_000);
    void b.jobs.once('report', () => {}, {});
    await cluster.run();
    expect(b.runner.table.jobs.time.timeMs).toBeCloseTo(3_600_000, -2);
  });
});

describe('singleton', () => {
  it('runs differently named jobs concurrently, in a separate namespace from other locks', async () => {
    const { cluster, a, b, c, events, job } = setup();
    a.hold('mails');
    void a.jobs.once('mails', job(a, 500), {});
    void b.jobs.singleton('mails', job(b, 500), {});
    void c.jobs.singleton('clean-up', job(c, 500), {});
    void a.jobs.singleton('clean-up', job(a, 500), { ttl });
    await cluster.run();
    const { held, pending } = await a.locks.query();
    const names = ['mails', '-once/mails', '-singleton/clean-up', '-singleton/mails'];
    expect([held.map(({ name }) => name), pending.length]).toEqual([names, 1]);
    expect(events).toHaveLength(3);
  });

  it('immediately restarts a job that was aborted because its process stalled', async () => {
    const { cluster, a, events, job } = setup();
    void a.jobs.singleton('mails', job(a, 60_000, true), { ttl });
    await cluster.run();
    a.clock.pause();
    await cluster.run(2500);
    a.clock.resume();
    await cluster.run(150);
    expect(events).toEqual(['a begins', 'a ends', 'a begins']);
  });
});

it('holds a lock() until released, in the same namespace as locks.request', async () => {
  const { cluster, a, b } = setup();
  const asked = a.jobs.lock('x', {});
  const next = b.hold('x');
  await cluster.run();
  const lock = await asked;
  expect([lock.token, next.lock]).toEqual([1, undefined]);
  const released = Promise.all([lock.release(), lock[Symbol.asyncDispose]()]);
  await cluster.run();
  await released;
  expect([lock.signal.aborted, next.lock?.token]).toEqual([true, 2]);
});

it.each([
  ['lock', [['x'], {}], /^name must be/],
  ['lock', ['x', { ttl: '30000' }], /^ttl must be/],
  ['lock', ['x', { ifAvailable: true }], /^options has no key "ifAvailable"/],
  ['singleton', [() => {}, undefined, {}], /^name must be .* got a function/],
  ['singleton', ['x', Promise.resolve(), {}], /^job must be a function/],
  ['once', ['x', async function* () {}, {}], /^job must be .* got a generator function/],
  ['once', ['x', () => {}, { retention: -1 }], /^retention must be/],
  ['once', ['x', () => {}, { interrupted: 'never' }], /^interrupted must be/],
] as const)('%s rejects %j', async (method, args, message) => {
  const { jobs, unsent } = new LockCluster().a;
  const rejected: unknown = Reflect.apply(jobs[method], jobs, args);
  await expect(rejected).rejects.toThrow(message);
  await expect(rejected).rejects.toMatchObject({ code: 'ERR_INVALID_ARGUMENT' });
  expect(unsent).toEqual([]);
});

describe('close', () => {
  it('aborts a singleton job, and releases its lock only after the job returns', async () => {
    const { cluster, a, b, events, job, note: track } = setup();
    const lock = a.hold('x');
    const mails = a.jobs.singleton('mails', job(a, 5000), { ttl });
    void b.jobs.singleton('mails', job(b, 5000), { ttl });
    await cluster.run();
    track(a.runner.close(CLOSED, 10_000));
    expect(lock.lock?.signal.reason).toEqual(CLOSED);
    expect(lock.lock?.signal.reason).not.toBe(CLOSED);
    lock.release();
    await cluster.run(5100);
    expect(events).toEqual(['a begins', 'a ends', 'b begins', { result: undefined }]);
    expect(await mails).toBeUndefined();
  });

  it('lets a once() job finish, and rejects waiters and later requests', async () => {
    const { cluster, a, b, events, job, note: track } = setup();
    for (const one of [a, b]) track(one.jobs.once('report', job(one, 1000, true), {}));
    b.hold('x');
    await cluster.run();
    const waiter = a.hold('x');
    void a.runner.close(CLOSED, 10_000);
    const late = a.hold('y');
    await cluster.run(1100);
    expect([waiter.ending, late.ending]).toEqual([CLOSED, CLOSED]);
    expect(events).toEqual(['a begins', 'a ends', { result: undefined }, { result: 'a' }]);
    expect((await b.locks.query()).pending).toEqual([]);
  });

  it('aborts and logs the remaining jobs on timeout, and lets their locks expire', async () => {
    const { cluster, a, b, events, job, note: track } = setup();
    for (const one of [a, b]) track(one.jobs.once('report', job(one, 60_000, true), { ttl }));
    await cluster.run();
    const closing = a.runner.close(CLOSED, 500);
    await cluster.run(2900);
    await closing;
    expect(a.logger.lines).toMatchObject([{ level: 'warn', fields: { locks: '-once/report' } }]);
    expect(events).toMatchObject(['a begins', 'a ends', LOST]);
    await cluster.run(1000);
    expect(events.at(-1)).toBe('b begins');
  });

  it('waits at most one second for releases when there is no quorum', async () => {
    const { cluster, a, events, note: track } = setup();
    a.sends = false;
    a.hold('x');
    track(a.runner.close(CLOSED, 10_000));
    await cluster.run(1010);
    expect(events).toEqual([{ result: undefined }]);
  });
});
