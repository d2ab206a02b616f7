import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, it } from 'vitest';
import type { Edit } from '../../planted-bugs/mutant.ts';
import { buildPlanted, sourcePath } from '../../planted-bugs/plant.ts';
import { gossipMutants } from './mutants.ts';
import { runRandomly } from './random-run.ts';
import { scenarios } from './scenarios.ts';

/** The scenarios with a bug in the nodes. */
async function plant(edits: readonly Edit[]): Promise<typeof scenarios> {
  const cache = sourcePath('node_modules/.cache');
  await mkdir(cache, { recursive: true });
  const folder = await mkdtemp(join(cache, 'quorate-gossip-'));
  try {
    const outfile = join(folder, 'scenarios.mjs');
    await buildPlanted('dev/sim/gossip/scenarios.ts', outfile, edits);
    const planted = await import(/* @vite-ignore */ pathToFileURL(outfile).href);
    return planted.scenarios;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

describe('gossip', () => {
  it.each(Object.entries(scenarios))('%s', (_title, run) => run());

  it.each(gossipMutants)('a planted bug is found: $title', async ({ edits, scenario }) => {
    const planted = await plant(edits);
    expect(() => planted[scenario]()).toThrow();
  });

  it('keeps all members in one cluster in random histories', () => {
    for (let seed = 1; seed <= 50; seed += 1) expect(runRandomly(seed), `seed ${seed}`).toBeNull();
  });
});
