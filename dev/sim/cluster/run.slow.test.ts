import { expect, it } from 'vitest';
import { CallHistory } from './call-history.ts';
import { runCluster } from './run.ts';

it('violates no invariant under random faults', async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 20; seed += 1) {
    const { violation, counts } = await runCluster(seed);
    expect(violation, `seed ${seed}`).toBeNull();
    for (const name of counts.keys()) seen.add(name);
  }
  const faults = [
    'move',
    'mass-move',
    'rotation',
    'refused copy',
    'shutdown',
    'long-pause',
    'long-isolate',
  ];
  const calls = ['reads', 'writes applied', 'writes not-applied', 'writes unknown'];
  expect([...seen]).toEqual(expect.arrayContaining([...faults, ...calls]));
});

it('reproduces a run from its seed, with or without tracing', async () => {
  const traced = await runCluster(1, 100);
  expect(await runCluster(1, 100)).toEqual(traced);
  expect(await runCluster(1)).toEqual({ ...traced, trace: [] });
});

it('reports each kind of wrong history', () => {
  const rules: string[] = [];
  const history = new CallHistory((rule) => rules.push(rule));
  history.applied('a', 1);
  history.write('a')('applied', 1);
  history.read('stale')(0);
  history.write('a')('applied', 2);
  history.applied('b', 1);
  history.applied('a', 2);
  history.write('b')('not-applied', undefined);
  expect(rules).toEqual([
    'linearizable',
    'own-response',
    'one-order',
    'at-most-once',
    'accurate-outcomes',
  ]);
});
