import { formatTables } from './report.ts';
import type { Results } from './results.ts';
import { formatTuningEffects } from './summary.ts';
import { formatTargets } from './targets.ts';

/** Renders the site's page with every figure of a run. */
export function resultsPage(results: Results): string {
  return `# Benchmark results

[Benchmarks](benchmarks.md) has the summary and the caveats. Each figure here is the
median of at least three rounds, followed by the lowest and the highest round.

- **Ratio** compares the preceding column with the line marked "baseline". **Above 1, quorate did
  better**, whether the column is a rate or a time. The range spans the worst and the best pairing
  of rounds. If the range includes 1, the run shows no clear difference.
- **CPU per operation** is the total for all three servers and their clients.
- **Large batches** means \`maxAppendEntries: 1024\`. Go also enables \`BatchApplyCh\`.
- **[\`tuneGC()\`](benchmarks.md#garbage-collection) and \`GOGC=400\`** make garbage collections less
  frequent.
- **Memory** is the anonymous memory of the largest server at the end of a round, and **peak RSS** is
  that of the largest process. **Heap** excludes the page cache.
- **Elections** is the increase in the term after a cluster's first leader, including the warm-up
  and any failed rounds.

${formatTables(results)}

## Effect of each setting

A ratio above 1 is a gain.

${formatTuningEffects(results.rows)}

## Targets

A bold result is a ratio to the baseline's faster configuration, and higher is better.

${formatTargets(results.rows)}
`;
}
