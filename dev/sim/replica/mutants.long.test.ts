import { expect, it } from 'vitest';
import { huntReplicas, replicaMutants } from './mutants.ts';

it.each(replicaMutants)('a planted bug is caught: $title', async (mutant) => {
  expect(await huntReplicas(mutant)).not.toBeNull();
});
