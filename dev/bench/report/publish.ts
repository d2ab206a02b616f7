import { readFile, writeFile } from 'node:fs/promises';
import { RESULTS_FILE } from '../plan/plan.ts';
import { renderChart } from './chart.ts';
import { formatReadmeSummary } from './readme.ts';
import { formatEnvironment } from './report.ts';
import { flawsOfRun, type Results } from './results.ts';
import { formatSummary } from './summary.ts';

const CHART = 'images/performance.svg';
const CAPTION = 'Latency, throughput and failover time of quorate and hashicorp/raft';
const PAGE = 'docs/reference/benchmarks.md';

const BEGIN = '<!-- chart: written by npm run bench -- publish -->';
const END = '<!-- end of the chart -->';

/** Replaces the text between the markers. @throws Error if they are missing */
async function rewrite(file: string, text: string): Promise<void> {
  const page = await readFile(file, 'utf8');
  const from = page.indexOf(BEGIN);
  const to = page.indexOf(END);
  if (from < 0 || to < from) throw new Error(`expected ${BEGIN} followed by ${END} in ${file}`);
  await writeFile(file, `${page.slice(0, from)}${BEGIN}\n\n${text}\n\n${page.slice(to)}`);
}

/**
 * Writes the summaries of the last full run, or of the run in `file`, to the README and the
 * benchmark page. The site builds the full tables from the last full run.
 */
export async function run([file = RESULTS_FILE]: string[]): Promise<void> {
  const results: Results = JSON.parse(await readFile(file, 'utf8'));
  const flaws = flawsOfRun(results.rows);
  if (results.commit.endsWith('-dirty')) flaws.push('the run had uncommitted changes');
  if (flaws.length > 0) throw new Error(`cannot publish ${file}: ${flaws.join('; ')}`);
  const { rows } = results;
  await writeFile(`docs/${CHART}`, renderChart(results));
  await rewrite('README.md', `![${CAPTION}](docs/${CHART})\n\n${formatReadmeSummary(rows)}`);
  const chart = `![${CAPTION}](../${CHART})`;
  await rewrite(PAGE, [formatSummary(rows), chart, formatEnvironment(results)].join('\n\n'));
  console.log(`updated README.md and ${PAGE} from ${file}`);
}
