import { expect, it } from 'vitest';
import { SEED } from '../../../fixtures/tier.ts';
import { describeFailure, runSimulation } from '../simulator.ts';
import {
  blockingRestore,
  distantServers,
  interruptedRestore,
  retriedRestores,
  unannouncedRestore,
  uncheckedJoins,
} from './targeted-runs.ts';

it.each([
  ['keeps its leader on a high-latency network', distantServers],
  ['stays safe while a sole voter adds voters unchecked', uncheckedJoins],
  ['completes a blocking restore without an election', blockingRestore],
  ['completes a blocking restore of durable FSMs', { ...blockingRestore, durableShare: 1 }],
  ['completes a blocking restore that one follower does not know about', unannouncedRestore],
  ['agrees on the outcome of a restore whose leader fails', interruptedRestore],
  ['recovers when interrupted restores are retried', retriedRestores],
])('%s', async (_, run) => {
  for (let seed = SEED; seed < SEED + 3; seed += 1) {
    const result = await runSimulation({ ...run, seed });
    expect(result.violation, describeFailure(result)).toBeNull();
    expect(result.committed).toBeGreaterThan(1);
  }
});
