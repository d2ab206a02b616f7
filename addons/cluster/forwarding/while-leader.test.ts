import { expect, it, vi } from 'vitest';
import {
  type RunningServer,
  SimulatedCluster,
} from '../../../dev/sim/cluster/simulated-cluster.ts';
import { RaftState, silentLogger } from '../../../index.ts';
import { newDeferred } from '../../../internal/deferred.ts';

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
}

/** Starts a job that records the signal of each run. */
async function startJob(sim: SimulatedCluster, server: RunningServer, work = aborted) {
  const runs: AbortSignal[] = [];
  const job = (signal: AbortSignal) => {
    runs.push(signal);
    return work(signal);
  };
  const { result } = await sim.begin(server, () => server.cluster.whileLeader(job));
  return { result, runs, states: () => runs.map((one) => one.reason?.code ?? 'running') };
}

async function transfer(sim: SimulatedCluster, from: RunningServer, to: RunningServer) {
  await sim.call(from, () => from.raft.leadershipTransferToServer(to.id, to.address));
  await sim.run(100);
}

it('runs every job in each term that its server leads, until the node shuts down', async () => {
  const sim = new SimulatedCluster();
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
  const sim = new SimulatedCluster();
  const { a } = await sim.three();
  await sim.call(a, () => a.apply('kept'));
  const backup = await sim.call(a, async () => {
    const taken = a.raft.snapshot();
    await taken;
    return taken.open();
  });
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
  const sim = new SimulatedCluster();
  const slow = newDeferred<void>();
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
  const sim = new SimulatedCluster();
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
  const sim = new SimulatedCluster();
  const warn = vi.fn();
  const a = await sim.found('a', { logger: { ...silentLogger, warn, child: undefined } as never });
  const b = await sim.joined('b', a);
  const stuck = newDeferred<void>();
  const { states } = await startJob(sim, a, (signal) => stuck.promise.then(() => void signal));
  await sim.run(100);
  await transfer(sim, a, b);
  await transfer(sim, b, a);
  await sim.run(5000);
  expect(states()).toEqual(['ERR_LEADERSHIP_LOST']);
  expect(JSON.stringify(warn.mock.calls)).toContain('ignores its aborted signal');
  await sim.begin(a, () => stuck.resolve());
  await sim.until(() => states().length === 2);
});

it('aborts the job of a leader that is partitioned', async () => {
  const sim = new SimulatedCluster();
  const { a, b, c } = await sim.three();
  const { runs } = await startJob(sim, a);
  await sim.run(100);
  sim.cut([a], [b, c]);
  await sim.until(() => a.raft.state() !== RaftState.Leader);
  expect(runs.map((signal) => signal.aborted)).toEqual([true]);
});

it('runs again if a call of the job timed out while its leader was frozen', async () => {
  const sim = new SimulatedCluster();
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
  const sim = new SimulatedCluster();
  const { a, b } = await sim.three();
  const { runs } = await startJob(sim, a, async () => {
    for (;;) await a.raft.apply(new Uint8Array(1));
  });
  await sim.run(30);
  await transfer(sim, a, b);
  await transfer(sim, b, a);
  expect(runs.map((signal) => signal.aborted)).toEqual([true, false]);
});

it('settles as a job that ends by itself does, and aborts what it left running', async () => {
  const sim = new SimulatedCluster();
  const a = await sim.found('a');
  const signal = await sim.call(a, () => a.cluster.whileLeader((given) => given));
  expect(signal?.aborted).toBe(true);
  const error = new Error('a bug');
  const failing = () => a.cluster.whileLeader(() => Promise.reject(error));
  await expect(sim.call(a, failing)).rejects.toBe(error);
  expect(() => a.cluster.whileLeader(Promise.resolve() as never)).toThrow('must be a function');
  expect(() => a.cluster.whileLeader(async function* () {})).toThrow('generator');
});
