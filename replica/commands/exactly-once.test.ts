import { describe, expect, it } from 'vitest';
import { runReplicas } from '../../dev/sim/replica/run.ts';
import type { Trouble } from '../../dev/sim/replica/trouble.ts';

describe('clients on every replica', () => {
  it.each<[string, Trouble[]]>([
    ['processes are killed and machines lose their power', ['kill', 'power-loss']],
    ['connections break, are slow or go one way', ['isolate', 'deaf', 'slow', 'reset']],
    ['processes stand still and clocks are set', ['pause', 'set-clock', 'reset']],
    ['disks are lost, one at a time', ['wipe', 'kill']],
  ])('are told the truth while %s', async (_name, kinds) => {
    const run = { seed: 1, size: 3, kinds, count: 8 };
    const { problems, applied, changes } = await runReplicas(run);
    expect(problems).toEqual([]);
    expect(Math.min(applied, changes)).toBeGreaterThan(20);
  });

  it('are told the truth and get higher tokens when backups are restored', async () => {
    const kinds: Trouble[] = ['isolate', 'reset'];
    const run = { seed: 1, size: 3, kinds, count: 8, restores: true };
    const { problems, restores } = await runReplicas(run);
    expect(problems).toEqual([]);
    expect(restores).toBeGreaterThan(0);
  });

  it('are told the truth by five replicas while anything happens', async () => {
    const { problems, grants, resets } = await runReplicas({ seed: 1 });
    expect(problems).toEqual([]);
    expect(Math.min(grants, resets)).toBeGreaterThan(0);
  });
});
