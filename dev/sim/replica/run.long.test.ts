import { expect, it } from 'vitest';
import { runReplicas } from './run.ts';

it.each([1, 2])('runs replicas under faults without a violation (seed %i)', async (seed) => {
  const { violation, counts } = await runReplicas({ seed });
  expect(violation).toBeNull();
  expect(counts).not.toMatchObject({ entries: 0 });
});

it('reproduces a replica run from its seed, with or without tracing', async () => {
  const first = await runReplicas({ seed: 5, traceLines: 1 });
  const second = await runReplicas({ seed: 5, traceLines: 1 });
  expect(second.traceHash).toBe(first.traceHash);
  expect((await runReplicas({ seed: 5 })).counts).toEqual(first.counts);
});

it('accepts a lock renewal that takes effect in the middle of a slow batch', async () => {
  const { violation } = await runReplicas({ seed: 985000006 });
  expect(violation).toBeNull();
});
