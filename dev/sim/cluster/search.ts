import type { Search } from '../search.ts';
import { runCluster } from './run.ts';

const TRACE_LINES = 100;

/** Fuzzes Raft nodes that join and forward with `serveCluster`. */
export function clusterSearch({ lines = TRACE_LINES }: { lines?: number | undefined }): Search {
  const totals = new Map<string, number>();
  return {
    async run(seed) {
      const { violation, counts } = await runCluster(seed);
      for (const [name, count] of counts) totals.set(name, (totals.get(name) ?? 0) + count);
      if (violation === null) return null;
      const { trace } = await runCluster(seed, lines);
      return [...trace, `seed ${seed}: ${violation}`].join('\n');
    },
    describe: () => Array.from(totals, ([name, total]) => `${total} ${name}`).join(', '),
  };
}
