import { RESULTS_FILE } from '../bench/plan/plan.ts';
import { resultsPage } from '../bench/report/results-page.ts';
import { readText } from '../lint/source-tree.ts';
import { parityPage } from '../parity/parity.ts';
import { readSurface } from '../parity/surface-list.ts';

/** Returns the Markdown of the pages that only the site has, by their path under docs/. */
export function generatedPages(): Map<string, string> {
  return new Map([
    ['migration/api-parity.md', parityPage(readSurface())],
    ['reference/benchmark-results.md', resultsPage(JSON.parse(readText(RESULTS_FILE)))],
  ]);
}
