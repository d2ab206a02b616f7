import { expect, it } from 'vitest';
import { SEED } from '../../../fixtures/tier.ts';
import { describeFailure, runSimulation } from '../simulator.ts';
import { distantServers, uncheckedJoins } from './targeted-runs.ts';

it.each([
  ['keeps its leader on a high-latency network', distantServers],
  ['stays safe while a sole voter adds voters unchecked', uncheckedJoins],
])('%s', async (_, run) => {
  for (let seed = SEED; seed < SEED + 3; seed += 1) {
    const result = await runSimulation({ ...run, seed });
    expect(result.violation, describeFailure(result)).toBeNull();
    expect(result.committed).toBeGreaterThan(1);
  }
});
