import { expect, it } from 'vitest';
import { runDiagnosis } from './run.ts';

it.each([1, 2, 3])(
  'diagnoses faults accurately and gives advice that restores health (seed %i)',
  async (seed) => {
    expect((await runDiagnosis({ seed })).violation).toBeNull();
  },
);

it('reproduces a diagnosis run from its seed', async () => {
  const first = await runDiagnosis({ seed: 4, traceLines: 1 });
  expect((await runDiagnosis({ seed: 4, traceLines: 1 })).traceHash).toBe(first.traceHash);
});
