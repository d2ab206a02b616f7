import { expect, it } from 'vitest';
import type { SimulationOptions } from '../run-options.ts';
import { runSimulation } from '../simulator.ts';
import { threadEvents } from './thread-monitor.ts';

/** Few seeds drop commands at a shutdown, and this one does. */
const FIRST_SEED = 58;
const MAX_SEEDS = 40;

const busyThreads: Omit<SimulationOptions, 'seed'> = {
  nodes: 3,
  threadShare: 1,
  faults: ['kill', 'isolate'],
  profile: { maxAppendEntries: 2, proposalsPerSecond: 100, realTransport: false, segmentBytes: 0 },
};

it('reaches every race and fault of a worker FSM without a violation', async () => {
  const missing = new Set(threadEvents);
  for (let seed = FIRST_SEED; seed < FIRST_SEED + MAX_SEEDS && missing.size > 0; seed += 1) {
    const result = await runSimulation({ ...busyThreads, seed, traceLines: 0 });
    expect(result.violation, `seed ${seed}`).toBeNull();
    for (const event of result.threads.keys()) missing.delete(event);
  }
  expect([...missing]).toEqual([]);
});

it('reproduces a run with worker FSMs from its seed', async () => {
  const run = () => runSimulation({ ...busyThreads, seed: 1, durationMs: 1000 });
  expect(await run()).toEqual(await run());
});
