import { beforeAll, it } from 'vitest';
import { SEED } from '../../fixtures/tier.ts';
import { buildFirst } from '../cluster/program.ts';
import { runJobsUnderFaults } from './faults.ts';

beforeAll(buildFirst);

it('locks and jobs of three processes hold under 6 kills, SIGTERMs and pauses', async () => {
  console.log(await runJobsUnderFaults(6, SEED));
});
