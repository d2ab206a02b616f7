import { rm } from 'node:fs/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { SEED } from '../../fixtures/tier.ts';
import { hasStrace, makeScratch, record } from './record.ts';
import { simulatePowerLoss } from './simulate.ts';

const POINTS = 50;
let scratch = '';

beforeEach(async () => {
  scratch = await makeScratch();
});

afterEach(async () => {
  await rm(scratch, { recursive: true, force: true });
});

/** A short form of `npm run test:power-loss`. */
describe.for(['leader', 'follower'] as const)('power loss on a %s', (role) => {
  it('preserves acknowledged writes, and detects a disk that ignores fsync', async ({ skip }) => {
    skip(!hasStrace(), 'needs strace');
    const recording = await record(role, scratch);
    const result = await simulatePowerLoss(recording, scratch, { points: POINTS, seed: SEED });
    expect(result.failures).toEqual([]);
    expect(result.points).toBeGreaterThanOrEqual(POINTS);
    expect(result.acknowledgments).toBeGreaterThan(20);
    const unsynced = await simulatePowerLoss(recording, scratch, {
      points: 3,
      seed: SEED,
      ignoresSyncs: true,
    });
    expect(unsynced.failures.length).toBeGreaterThanOrEqual(3);
  });
});
