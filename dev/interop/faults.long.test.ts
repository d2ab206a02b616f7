import { describe, it } from 'vitest';
import { SEED } from '../fixtures/tier.ts';
import { strike } from '../processes/faults/faults.ts';
import { FREQUENT_SNAPSHOTS, underLoad } from '../processes/faults/under-load.ts';

const ROUNDS = 5;
const CHOSEN = ['kill -9', 'SIGSTOP', 'stalled links', 'slow links'];

// Torture has one Go server among five; here Go decides who leads and what is committed.
describe('a majority of Go servers', () => {
  const specs = (['go', 'go', 'ts'] as const).map((kind, at) => {
    return { id: `n${at + 1}`, kind, config: FREQUENT_SNAPSHOTS };
  });

  it.each(CHOSEN)(`loses nothing to ${ROUNDS} times %s, and all agree`, async (name) => {
    await underLoad({ specs, seed: SEED }, async (context) => {
      for (let round = 1; round <= ROUNDS; round += 1) {
        await context.clients.progress(20);
        await strike(name, context);
      }
    });
  });
});
