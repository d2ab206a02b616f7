import { expect, it } from 'vitest';
import { runNodeDiagnosis } from './run.ts';

it('reproduces a diagnosis run of Raft nodes from its seed, with or without tracing', async () => {
  const traced = await runNodeDiagnosis({ seed: 63, traceLines: 1 });
  expect(traced.violation).toBeNull();
  expect((await runNodeDiagnosis({ seed: 63, traceLines: 1 })).traceHash).toBe(traced.traceHash);
  expect((await runNodeDiagnosis({ seed: 63 })).counts).toEqual(traced.counts);
});
