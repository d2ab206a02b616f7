import { rm } from 'node:fs/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { SEED } from '../../fixtures/tier.ts';
import { hasStrace, makeScratch, record } from './record.ts';
import { simulatePowerLoss } from './simulate.ts';

const POINTS = 5;
let scratch = '';

beforeEach(async () => {
  scratch = await makeScratch();
});

afterEach(async () => {
  await rm(scratch, { recursive: true, force: true });
});

describe('power loss on a durableMap replica', () => {
  const options = { points: POINTS, seed: SEED };

  it('applies each write exactly once across checkpoints and snapshot installs', async ({
    skip,
  }) => {
    skip(!hasStrace(), 'needs strace');
    const result = await simulatePowerLoss(
      await record('following-map', scratch),
      scratch,
      options,
    );
    expect(result.failures).toEqual([]);
    expect(result.points).toBeGreaterThanOrEqual(POINTS);
    expect(result.acknowledgments).toBeGreaterThan(10);
  });

  it('detects a map whose sync() is a no-op', async ({ skip }) => {
    skip(!hasStrace(), 'needs strace');
    const recording = await record('unsynced-map', scratch);
    const { failures } = await simulatePowerLoss(recording, scratch, { ...options, points: 1 });
    expect(failures.join()).toMatch('expected the database of the state machine at entry');
  });
});
