import { describe, it } from 'vitest';
import { rounds } from '../processes/cluster/long.ts';
import type { Kind } from '../processes/cluster/peer-process.ts';
import { faults } from '../processes/torture/faults.ts';
import { CONFIG } from '../processes/torture/torture.ts';
import { underLoad } from '../processes/torture/under-load.ts';

const ROUNDS = rounds(5, 40);
const MIXES: Kind[][] = [
  ['go', 'ts', 'ts'],
  ['go', 'go', 'ts'],
];

describe.each(MIXES)('%s, %s and %s', (...kinds) => {
  it.each(['kill -9', 'SIGSTOP', 'stalled links', 'slow links'])(
    `${ROUNDS} times %s: nothing is lost, and all agree`,
    async (name) => {
      const seed = Date.now() % 1_000_000;
      const specs = kinds.map((kind, at) => ({ id: `n${at + 1}`, kind, config: CONFIG }));
      await underLoad({ specs, seed }, async (setup) => {
        for (let round = 1; round <= ROUNDS; round += 1) {
          await setup.clients.progress(20);
          await faults[name]?.(setup);
        }
        console.log(`${name}: ${setup.clients.writes} writes, seed ${seed}`);
      });
    },
  );
});
