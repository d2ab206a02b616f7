import { setImmediate as turn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { seeds } from '../../dev/fixtures/tier.ts';
import { Register } from '../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../dev/sim/replica/simulated-replicas.ts';
import { newDeferred } from '../../internal/deferred.ts';
import { randomInteger } from '../../internal/random.ts';
import { Scheduler, SimProcess } from '../../testing/sim/world/scheduler.ts';
import { LOCKS, type LockCommand, LockTable } from './lock-table.ts';
import { Locks } from './locks.ts';

interface Job {
  readonly process: SimProcess;
  readonly signal: AbortSignal;
  readonly token: number;
}

/** Replicas that all want to run the same job, which never ends by itself. */
function working(seed: number) {
  const jobs: Job[] = [];
  const locks = new Map<SimProcess, Locks>();
  const replicas = new SimulatedReplicas({
    seed,
    ids: ['a', 'b', 'c'],
    machine: () => new Register(),
    machines: () => ({ [LOCKS]: new LockTable() }),
    opened: ({ node, process, machines }) => {
      const { [LOCKS]: table } = machines;
      if (!(table instanceof LockTable)) throw new Error('expected the locks');
      const own = new Locks({
        table,
        clock: process,
        apply: (command, timeout) => node.apply(LOCKS, command, timeout),
        clusterID: () => node.clusterID,
      });
      locks.set(process, own);
      void own.whileHeld('job', async (signal, token) => {
        jobs.push({ process, signal, token });
        await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
      });
    },
  });
  /** Jobs that go on, as far as their processes know. */
  const active = () => jobs.filter(({ process, signal }) => process.isAlive && !signal.aborted);
  return { replicas, jobs, locks, active };
}

it('a job runs on one replica at a time, and goes on elsewhere', async () => {
  for (const seed of seeds(1)) {
    const { replicas, jobs, active } = working(seed);
    replicas.start();
    await replicas.allReady();
    for (let trouble = 0; trouble < 5; trouble += 1) {
      await replicas.until('a job', () => active().length > 0);
      const victim = replicas.replicas.find(({ process }) => process === active()[0]?.process);
      if (victim === undefined) throw new Error('expected a replica with the job');
      // Somebody sets the clocks, and the replica with the job is lost.
      for (const { process } of replicas.replicas) {
        process?.jump(randomInteger(replicas.random, -3_600_000, 3_600_000));
      }
      if (trouble % 2 === 0) replicas.crash(victim);
      else replicas.isolate(victim);
      for (let step = 0; step < 1500; step += 1) {
        await replicas.run(10);
        expect(active().length, `seed ${seed}`).toBeLessThanOrEqual(1);
      }
      replicas.network.heal();
      replicas.start();
    }
    const tokens = jobs.map(({ token }) => token);
    expect(tokens.length, `seed ${seed}`).toBeGreaterThan(5);
    expect(tokens, `seed ${seed}`).toEqual(tokens.toSorted((a, b) => a - b));
  }
});

it('a job that is done is not forgotten when somebody sets a clock', async () => {
  const { replicas, locks } = working(1);
  replicas.start();
  await replicas.allReady();
  const runs: string[] = [];
  const once = (id: string, name: string) =>
    replicas.call(replicas.get(id), async () => {
      const { process } = replicas.get(id);
      const job = async () => void runs.push(name);
      if (process !== null) await locks.get(process)?.once(name, job, { keep: 10_000 });
    });
  await once('a', 'report');
  replicas.get('b').process?.jump(3_600_000);
  await once('b', 'other');
  await once('c', 'report');
  expect(runs).toEqual(['report', 'other']);
  await replicas.run(10_000);
  await once('b', 'third');
  await once('c', 'report');
  expect(runs).toEqual(['report', 'other', 'third', 'report']);
});

it('a job that must not run twice is not begun when another one was faster', async () => {
  const answers: unknown[] = [1, false, true, 'done'];
  const clock = new SimProcess(new Scheduler(), 'a');
  const apply = async () => answers.shift();
  const locks = new Locks({ table: new LockTable(), clock, apply, clusterID: () => 'one' });
  const begun = async () => 'begun';
  expect(await locks.once('report', begun, { interrupted: 'leave' })).toBeUndefined();
  expect(answers).toEqual([]);
});

/** Locks of a cluster that answers once the test says so. */
function slowLocks() {
  const commands: LockCommand[] = [];
  const granted = newDeferred<number>();
  const apply = (command: LockCommand) => {
    commands.push(command);
    return granted.promise;
  };
  const clock = new SimProcess(new Scheduler(), 'a');
  const locks = new Locks({ table: new LockTable(), clock, apply, clusterID: () => 'one' });
  return { commands, granted, locks };
}

it('a lock that comes after its caller has given up is free at once', async () => {
  const { commands, granted, locks } = slowLocks();
  const leaving = new AbortController();
  const waiting = locks.acquire('job', { signal: leaving.signal });
  leaving.abort();
  await expect(waiting).rejects.toMatchObject({ code: 'ERR_ABORTED' });
  expect(commands).toHaveLength(1);
  granted.resolve(7);
  await turn();
  expect(commands[1]).toEqual({ release: 'job', token: 7 });
});

it('a lock waits until the cluster has an ID, which backups of the locks need', async () => {
  const commands: LockCommand[] = [];
  const scheduler = new Scheduler();
  const clock = new SimProcess(scheduler, 'a');
  const apply = async (command: LockCommand) => commands.push(command);
  let cluster = '';
  const locks = new Locks({ table: new LockTable(), clock, apply, clusterID: () => cluster });
  const waiting = locks.acquire('job', {});
  await turn();
  expect(commands).toEqual([]);
  cluster = 'one';
  await scheduler.run(
    () => commands.length > 0,
    1000,
    () => {},
  );
  expect(commands).toMatchObject([{ acquire: 'job', cluster }]);
  expect((await waiting).token).toBe(1);
});

it('a replica that closes waits for a lock that it is about to get, and releases it', async () => {
  const { commands, granted, locks } = slowLocks();
  const refused = expect(locks.acquire('job', {})).rejects.toMatchObject({
    code: 'ERR_RAFT_SHUTDOWN',
  });
  let isClosed = false;
  const closing = locks.close().then(() => {
    isClosed = true;
  });
  await refused;
  await turn();
  expect(isClosed).toBe(false);
  granted.resolve(7);
  await closing;
  expect(commands[1]).toEqual({ release: 'job', token: 7 });
});

it.each([999, Number.POSITIVE_INFINITY, Number.NaN])('no lock lasts %s ms', async (ttl) => {
  const clock = new SimProcess(new Scheduler(), 'a');
  const apply = async () => 1;
  const locks = new Locks({ table: new LockTable(), clock, apply, clusterID: () => 'one' });
  const code = 'ERR_INVALID_ARGUMENT';
  await expect(locks.acquire('job', { ttl })).rejects.toMatchObject({ code });
});

it('a replica that closes gives its locks to the next one at once', async () => {
  const { replicas, locks, active } = working(1);
  replicas.start();
  await replicas.allReady();
  await replicas.until('a job', () => active().length > 0);
  const [first] = active();
  if (first === undefined) throw new Error('expected a job');
  const startMs = replicas.scheduler.nowMs;
  first.process.deliver(0, () => void locks.get(first.process)?.close());
  await replicas.until('the next job', () => active().some((job) => job !== first));
  expect(replicas.scheduler.nowMs - startMs).toBeLessThan(100);
  expect(first.signal.reason).toMatchObject({ code: 'ERR_LOCK_LOST' });
});

it.each([
  ['again', 2],
  ['leave', 1],
] as const)(
  'a job that is interrupted is run %s, and once it is done never',
  async (interrupted, runs) => {
    const begun: SimProcess[] = [];
    const ended: (SimProcess | null)[] = [];
    const { replicas, locks } = working(1);
    const call = (process: SimProcess | null): void => {
      process?.deliver(0, () => {
        const job = async (): Promise<void> => {
          begun.push(process);
          await process.sleep(500);
        };
        void locks
          .get(process)
          ?.once('report', job, { interrupted })
          .then(() => ended.push(process));
      });
    };
    replicas.start();
    await replicas.allReady();
    for (const { process } of replicas.replicas) call(process);
    await replicas.until('the job', () => begun.length === 1);
    await replicas.run(100);
    const victim = replicas.replicas.find(({ process }) => process === begun[0]);
    if (victim === undefined) throw new Error('expected a replica with the job');
    replicas.crash(victim);
    await replicas.until('the end', () => ended.length === 2);
    replicas.start();
    await replicas.allReady();
    call(victim.process);
    await replicas.until('the last one', () => ended.length === 3);
    expect(begun).toHaveLength(runs);
  },
);
