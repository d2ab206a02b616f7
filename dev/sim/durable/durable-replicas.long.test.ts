import { expect, it } from 'vitest';
import { runReplicas } from '../replica/run.ts';
import { drawDurableShare } from './databases.ts';

const SEEDS = Array.from({ length: 15 }, (_, at) => at + 1).filter(drawDurableShare);

it.each(SEEDS)('violates no invariant when replicas have databases (seed %i)', async (seed) => {
  expect((await runReplicas({ seed })).violation).toBeNull();
});
