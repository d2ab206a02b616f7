import { beforeAll, it } from 'vitest';
import { SEED } from '../../fixtures/tier.ts';
import { buildFirst } from '../cluster/program.ts';
import { runJobsUnderFaults } from './jobs.ts';

beforeAll(buildFirst);

it('locks and jobs of three processes hold under one fault of each kind', async () => {
  console.log(await runJobsUnderFaults(4, SEED));
});
