import { describe, expect, it } from 'vitest';
import { runRandomly } from './random-run.ts';
import { scenarios } from './scenarios.ts';

describe('gossip', () => {
  it.each(Object.entries(scenarios))('%s', (_title, run) => run());

  it('keeps all members in one cluster in random histories', () => {
    for (let seed = 1; seed <= 50; seed += 1) expect(runRandomly(seed), `seed ${seed}`).toBeNull();
  });
});
