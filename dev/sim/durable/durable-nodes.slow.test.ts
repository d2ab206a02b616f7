import { expect, it } from 'vitest';
import { runSimulation } from '../raft/simulator.ts';

const SEEDS = Array.from({ length: 12 }, (_, at) => at + 1);

it.each([0.5, 1])(
  'violates no invariant when the fraction of nodes with a database is %d',
  async (durableShare) => {
    for (const seed of SEEDS) {
      const { violation } = await runSimulation({ seed, durableShare, traceLines: 0 });
      expect(violation, `seed ${seed}`).toBeNull();
    }
  },
);

it('reproduces a run with databases from its seed', async () => {
  const run = () => runSimulation({ seed: 1, durableShare: 1, traceLines: 100_000 });
  const first = await run();
  const second = await run();
  expect(first.trace.join()).toContain('database: after sync');
  expect(second.traceHash).toBe(first.traceHash);
});

it('lets a node stop if it cannot stage a snapshot that is already stored', async () => {
  const { violation, trace } = await runSimulation({
    seed: 75,
    nodes: 3,
    durableShare: 1,
    faultIntervalMs: 80,
    profile: {
      readableSinks: false,
      trailingLogs: 0,
      snapshotThreshold: 1,
      snapshotIntervalMs: 100,
    },
    traceLines: 100_000,
  });
  expect(trace.join()).toMatch(/node failed, shutting down.*i\/o error, stage/);
  expect(violation).toBeNull();
});
