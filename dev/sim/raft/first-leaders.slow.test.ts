import { describe, expect, it } from 'vitest';
import { SEED } from '../../fixtures/tier.ts';
import { runSimulation } from './simulator.ts';

describe('a cluster whose first leaders crash or are partitioned', () => {
  it.each([false, true])(
    'agrees on one cluster ID and accepts writes (old nodes: %s)',
    async (oldNodes) => {
      for (let seed = SEED; seed < SEED + 50; seed += 1) {
        const { violation } = await runSimulation({
          seed,
          durationMs: 500,
          faults: ['kill', 'power-loss', 'blackout', 'isolate', 'split', 'non-member'],
          faultIntervalMs: 50,
          profile: { oldNodes, neighbors: 0, snapshotThreshold: 1, trailingLogs: 0 },
          traceLines: 0,
        });
        expect(violation, `seed ${seed}`).toBeNull();
      }
    },
  );
});
