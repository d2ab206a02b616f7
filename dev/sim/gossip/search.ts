import type { Search } from '../search.ts';
import { runRandomly } from './random-run.ts';

/** Members that are cut off, paused, killed and restarted must find each other again. */
export function gossipSearch(): Search {
  return {
    folders: ['gossip/core/'],
    async run(seed) {
      const broken = runRandomly(seed);
      return broken === null ? null : `seed ${seed}: ${broken}`;
    },
    describe: () => 'all members agree in the end',
  };
}
