import { expect, it, vi } from 'vitest';
import { type RunningServer, ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { RaftState, silentLogger } from '../../../index.ts';
import { STATUS } from '../../admin/requests/status.ts';

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
}

/** Starts a job that records the signal of each run. */
async function startJob(sim: ScriptedCluster, server: RunningServer, work = aborted) {
  const runs: AbortSignal[] = [];
  const job = (signal: AbortSignal) => {
    runs.push(signal);
    return work(signal);
  };
  const { result } = await sim.begin(server, () => server.cluster.whileLeader(job));
  return { result, runs, states: () => runs.map((one) => one.reason?.code ?? 'running') };
}

async function transfer(sim: ScriptedCluster, from: RunningServer, to: RunningServer) {
  await sim.call(from, () => from.raft.leadershipTransferToServer(to.id, to.address));
  await sim.run(100);
}

function backUp(sim: ScriptedCluster, server: RunningServer) {
  return sim.call(server, async () => {
    const taken = server.raft.snapshot();
    await taken;
    return taken.open();
  });
}

it('runs every job in each term that its server leads, until the node shuts down', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  const throwing = (signal: AbortSignal) => aborted(signal).then(() => signal.throwIfAborted());
  const jobs = [await startJob(sim, a), await startJob(sim, a, throwing), await startJob(sim, b)];
  const states = () => jobs.map((job) => job.states().join());
  await sim.run(100);
  expect(states()).toEqual(['running', 'running', '']);
  await transfer(sim, a, b);
  const lost = 'ERR_LEADERSHIP_LOST';
  expect(states()).toEqual([lost, lost, 'running']);
  await transfer(sim, b, a);
  expect(states()).toEqual([`${lost},running`, `${lost},running`, lost]);
  await sim.call(b, () => b.raft.shutdown());
  await sim.call(a, () => a.raft.shutdown());
  expect(states()[0]).toBe(`${lost},ERR_RAFT_SHUTDOWN`);
  for (const { result } of [...jobs, await startJob(sim, a)]) {
    expect(await sim.settle(result)).toBeUndefined();
  }
});

it('starts again from the state that a restore has left', async () => {
  const sim = new ScriptedCluster();
  const { a } = await sim.three();
  await sim.call(a, () => a.apply('kept'));
  const backup = await backUp(sim, a);
  await sim.call(a, () => a.apply('discarded'));
  const seen: string[] = [];
  const { states } = await startJob(sim, a, (signal) => {
    seen.push(a.fsm.applied.join());
    return aborted(signal);
  });
  await sim.run(100);
  await sim.call(a, () => a.raft.restore(backup.meta, backup.reader));
  await sim.run(500);
  expect([seen, states()]).toEqual([
    ['kept,discarded', 'kept'],
    ['ERR_ABORTED_BY_RESTORE', 'running'],
  ]);
});

it('starts only once the FSM has applied the entries of earlier terms', async () => {
  const sim = new ScriptedCluster();
  const slow = Promise.withResolvers<void>();
  const a = await sim.found('a');
  const b = await sim.joined('b', a, { respond: () => slow.promise });
  await sim.call(a, () => a.apply('x'));
  const { runs } = await startJob(sim, b);
  await transfer(sim, a, b);
  expect([b.raft.state(), runs.length]).toEqual([RaftState.Leader, 0]);
  await sim.begin(b, () => slow.resolve());
  await sim.until(() => runs.length === 1);
});

it('starts after a transfer that fails, although that rejects its barrier', async () => {
  const sim = new ScriptedCluster();
  const { a, c } = await sim.three();
  c.process.pause();
  await sim.begin(a, () => a.raft.leadershipTransferToServer('c', c.address));
  const { states } = await startJob(sim, a);
  await sim.run(20);
  expect(states()).toEqual([]);
  await sim.run(3000);
  expect(states()).toEqual(['running']);
});

it('waits for a job that ignores its signal, and says so', async () => {
  const sim = new ScriptedCluster();
  const warn = vi.fn();
  const a = await sim.found('a', { logger: { ...silentLogger, warn, child: undefined } as never });
  const b = await sim.joined('b', a);
  const stuck = Promise.withResolvers<void>();
  const { states } = await startJob(sim, a, (signal) => stuck.promise.then(() => void signal));
  await sim.run(100);
  await transfer(sim, a, b);
  await transfer(sim, b, a);
  await sim.run(5000);
  expect(states()).toEqual(['ERR_LEADERSHIP_LOST']);
  expect(JSON.stringify(warn.mock.calls)).toContain('ignores its aborted signal');
  const reported = async () => (await sim.request(a, STATUS, null)).jobFailure;
  expect(await reported()).toMatchObject({ isStuck: true });
  await transfer(sim, a, b);
  expect(await reported(), 'a follower has no job to start').toBeNull();
  await transfer(sim, b, a);
  expect(await reported()).toMatchObject({ isStuck: true });
  await sim.begin(a, () => stuck.resolve());
  await sim.until(() => states().length === 2);
  expect(await reported()).toBeNull();
});

it('aborts the job of a leader that is partitioned', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  const { runs } = await startJob(sim, a);
  await sim.run(100);
  sim.cut([a], [b, c]);
  await sim.until(() => a.raft.state() !== RaftState.Leader);
  expect(runs.map((signal) => signal.aborted)).toEqual([true]);
});

it('runs again if a call of the job timed out while its leader was frozen', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  const { runs } = await startJob(sim, a, async (signal) => {
    for (;;) await a.apply('x', { signal, timeout: 300 });
  });
  await sim.run(30);
  a.process.pause();
  await sim.run(1000);
  a.process.resume();
  await sim.run(200);
  await transfer(sim, b.raft.state() === RaftState.Leader ? b : c, a);
  expect(runs.map((signal) => signal.aborted)).toEqual([true, false]);
});

it('runs again if a transfer made a call of the job fail', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  const { runs } = await startJob(sim, a, async () => {
    for (;;) await a.raft.apply(new Uint8Array(1));
  });
  await sim.run(30);
  await transfer(sim, a, b);
  await transfer(sim, b, a);
  expect(runs.map((signal) => signal.aborted)).toEqual([true, false]);
});

it('resolves with what a job returns, and aborts what it left running', async () => {
  const sim = new ScriptedCluster();
  const a = await sim.found('a');
  const signal = await sim.call(a, () => a.cluster.whileLeader((given) => given));
  expect(signal?.aborted).toBe(true);
  expect(() => a.cluster.whileLeader(Promise.resolve() as never)).toThrow('must be a function');
  expect(() => a.cluster.whileLeader(async function* () {})).toThrow('generator');
});

it('runs again if a transfer that failed made a call of the job fail', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  const { runs } = await startJob(sim, a, async () => {
    for (;;) await a.raft.apply(new Uint8Array(1));
  });
  await sim.run(30);
  sim.cut([c], [a, b]);
  await sim.begin(a, () => a.raft.leadershipTransferToServer('c', c.address));
  await sim.until(() => runs.length === 2);
  expect(runs.map((signal) => signal.aborted)).toEqual([true, false]);
});

it('restarts a job that throws after a growing delay, and reports it until it recovers', async () => {
  const sim = new ScriptedCluster();
  const error = vi.fn();
  const a = await sim.found('a', { logger: { ...silentLogger, error, child: undefined } as never });
  const startsMs: number[] = [];
  await startJob(sim, a, (signal) => {
    if (startsMs.push(sim.world.scheduler.nowMs) < 10) throw new Error('a bug');
    return aborted(signal);
  });
  await sim.until(() => startsMs.length === 10);
  const tenths = startsMs.slice(1).map((ms, at) => Math.floor((ms - (startsMs[at] ?? 0)) / 100));
  expect(tenths).toEqual([1, 2, 4, 8, 16, 32, 64, 100, 100]);
  expect(JSON.stringify(error.mock.calls).match(/job failed/g)).toHaveLength(9);
  const reported = async () => (await sim.request(a, STATUS, null)).jobFailure;
  expect(await reported()).toEqual({ count: 9, detail: 'a bug', isStuck: false });
  await sim.run(30_000);
  expect(await reported()).toBeNull();
});

it('forgets the failures of a job when the leadership ends', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  const { runs } = await startJob(sim, a, () => Promise.reject(new Error('a bug')));
  await sim.until(() => runs.length === 8);
  await transfer(sim, a, b);
  expect((await sim.request(a, STATUS, null)).jobFailure).toBeNull();
  await transfer(sim, b, a);
  expect(runs.length).toBeGreaterThan(8);
});

it('keeps what a job decides during a restore out of the restored state', async () => {
  const sim = new ScriptedCluster();
  const { a } = await sim.three();
  await sim.call(a, () => a.apply('kept'));
  const { meta, reader } = await backUp(sim, a);
  const { runs } = await startJob(sim, a);
  await sim.run(100);
  const upload = Promise.withResolvers<void>();
  async function* slowly() {
    await upload.promise;
    yield* reader;
  }
  const { result: restored } = await sim.begin(a, () => a.raft.restore(meta, slowly()));
  await sim.run(100);
  const { result: stale } = await sim.begin(a, () => a.apply('stale', runs[0]));
  await sim.run(100);
  expect(runs).toHaveLength(1);
  await sim.begin(a, () => upload.resolve());
  await sim.settle(restored);
  await sim.until(() => runs.length === 2);
  expect([stale.outcome(), a.fsm.applied]).toEqual(['not-applied', ['kept']]);
});

it('starts again after a restore that is refused', async () => {
  const sim = new ScriptedCluster();
  const { a } = await sim.three();
  await sim.call(a, () => a.apply('x'));
  const { meta, reader } = await backUp(sim, a);
  const { states } = await startJob(sim, a);
  await sim.run(100);
  const restore = () => a.raft.restore({ ...meta, size: meta.size + 1 }, reader);
  await expect(sim.call(a, restore)).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_SIZE_MISMATCH' });
  await sim.run(100);
  expect(states()).toEqual(['ERR_ABORTED_BY_RESTORE', 'running']);
});

it('lets a job restore a backup with its own signal', async () => {
  const sim = new ScriptedCluster();
  const a = await sim.found('a');
  await sim.call(a, () => a.apply('kept'));
  const { meta, reader } = await backUp(sim, a);
  await sim.call(a, () => a.apply('discarded'));
  const { runs } = await startJob(sim, a, async (signal) => {
    if (a.fsm.applied.length > 1) await a.raft.restore(meta, reader, signal);
  });
  await sim.run(500);
  expect([runs.length, a.fsm.applied]).toEqual([2, ['kept']]);
});

it('counts it as a failure if the restore of a job is refused', async () => {
  const sim = new ScriptedCluster();
  const a = await sim.found('a');
  await sim.call(a, () => a.apply('x'));
  const { meta } = await backUp(sim, a);
  async function* empty() {}
  const { runs } = await startJob(sim, a, () => a.raft.restore(meta, empty()));
  await sim.run(1000);
  expect(runs.length).toBeLessThanOrEqual(4);
  expect((await sim.request(a, STATUS, null)).jobFailure).toMatchObject({ count: runs.length });
});

it('logs a restore only once it has replaced the state, and no failure of a job', async () => {
  const sim = new ScriptedCluster();
  const log = vi.fn();
  const logger = { ...silentLogger, warn: log, error: log, child: undefined } as never;
  const a = await sim.found('a', { logger });
  await sim.call(a, () => a.apply('x'));
  const { meta, reader } = await backUp(sim, a);
  async function* empty() {}
  await startJob(sim, a, async (signal) => {
    for (;;) await a.apply('tick', signal);
  });
  const logged = () => JSON.stringify(log.mock.calls).match(/restored a backup|job failed/g);
  await sim.run(20);
  await sim.call(a, () => a.raft.restore(meta, empty()).error());
  expect(logged()).toBeNull();
  await sim.run(20);
  await sim.call(a, () => a.raft.restore(meta, reader));
  expect(logged()).toEqual(['restored a backup']);
});

it('restarts a job that throws an error whose message cannot be read', async () => {
  const sim = new ScriptedCluster();
  const a = await sim.found('a');
  const error = Object.defineProperty(new Error(), 'message', { get: () => JSON.parse('') });
  const { runs } = await startJob(sim, a, () => Promise.reject(error));
  await sim.run(1000);
  expect((await sim.request(a, STATUS, null)).jobFailure).toMatchObject({ count: runs.length });
  expect(runs.length).toBeGreaterThan(2);
});
