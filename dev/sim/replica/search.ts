import type { Search } from '../search.ts';
import { type ReplacementResult, replaceMachines } from './replacements.ts';
import { type ReplicaRunResult, runReplicas } from './run.ts';

/** A restore may take back what clients were told, so only one of so many runs has restores. */
const RESTORES_EVERY = 3;

/** A search that adds up the counts of its runs. */
function searchWith(run: (seed: number) => Promise<ReplicaRunResult | ReplacementResult>): Search {
  const totals = new Map<string, number>();
  return {
    folders: ['replica/'],
    async run(seed) {
      const { problems, ...counts } = await run(seed);
      for (const [name, count] of Object.entries(counts)) {
        totals.set(name, (totals.get(name) ?? 0) + count);
      }
      return problems.length === 0 ? null : `seed ${seed}: ${problems.join('\n  ')}`;
    },
    describe: () => Array.from(totals, ([name, total]) => `${total} ${name}`).join(', '),
  };
}

/** Replicas with clients on each of them, under faults. */
export function replicaSearch(): Search {
  return searchWith((seed) => runReplicas({ seed, restores: seed % RESTORES_EVERY === 0 }));
}

/** Replicas that find each other by gossip, while machines are lost for good and replaced. */
export function discoverySearch(): Search {
  return searchWith(replaceMachines);
}
