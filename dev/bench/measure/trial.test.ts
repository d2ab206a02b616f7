import { describe, expect, it } from 'vitest';
import { contenders } from '../plan/contenders.ts';
import { Trial } from './trial.ts';

const LENGTH = { warmUpSeconds: 0, seconds: 3 };

/** Runs two rounds. Each cluster loses its leader in the calls that `fails` selects. */
async function runTrial(fails: (call: number) => boolean) {
  const evidence: string[] = [];
  let calls = 0;
  let openClusters = 0;
  const trial = new Trial(contenders.node, {
    warmUpSeconds: 1,
    saveEvidence: async (event, details) => void evidence.push(`${event}: ${details}`),
    async newRunner() {
      let elections = 0;
      openClusters += 1;
      return {
        async round({ seconds }) {
          calls += 1;
          if (!fails(calls)) return { value: seconds };
          elections += 1;
          throw new Error('leadership lost');
        },
        elections: async () => elections,
        logs: () => 'the logs',
        async close() {
          openClusters -= 1;
        },
      };
    },
  });
  await trial.start();
  await trial.round(LENGTH);
  await trial.round(LENGTH);
  await trial.close();
  expect(openClusters).toBe(0);
  return { ...trial.series, evidence, calls };
}

describe('a trial', () => {
  it('warms up once and discards that round', async () => {
    expect(await runTrial(() => false)).toMatchObject({
      samples: [{ value: 3 }, { value: 3 }],
      elections: 0,
      evidence: [],
      calls: 3,
    });
  });

  it('repeats a failed round on a new cluster, and keeps its election and logs', async () => {
    const { samples, failures, elections, evidence, calls } = await runTrial((call) => call === 3);
    expect([samples.length, elections, calls]).toEqual([2, 1, 5]);
    expect(failures).toEqual(['Error: leadership lost']);
    expect(evidence).toContain('election: the logs');
  });

  it('abandons a contender after three failures without throwing', async () => {
    expect(await runTrial(() => true)).toMatchObject({ samples: [], elections: 3, calls: 3 });
  });
});
