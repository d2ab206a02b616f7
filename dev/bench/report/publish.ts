import { readFile, writeFile } from 'node:fs/promises';
import { RESULTS_FILE } from '../plan/plan.ts';
import { renderChart } from './chart.ts';
import { formatTables } from './report.ts';
import { flawsOfRun, type Results } from './results.ts';
import { formatReadmeSummary, formatSummary, formatTuningEffects } from './summary.ts';
import { formatTargets } from './targets.ts';

const CHART = 'images/performance.svg';
const CAPTION = 'Latency, throughput and failover time of quorate and hashicorp/raft';
const PAGE = 'docs/reference/benchmarks.md';

type Section = 'chart' | 'tables' | 'tuning' | 'targets';

/** Replaces the text between a section's markers. @throws Error if they are missing */
function replaceSection(page: string, part: Section, text: string): string {
  const begin = `<!-- ${part}: written by npm run bench -- publish -->`;
  const end = `<!-- end of the ${part} -->`;
  const from = page.indexOf(begin);
  const to = page.indexOf(end);
  if (from < 0 || to < from) throw new Error(`expected ${begin} followed by ${end}`);
  return `${page.slice(0, from)}${begin}\n\n${text}\n\n${page.slice(to)}`;
}

async function rewrite(file: string, part: Section, text: string): Promise<void> {
  await writeFile(file, replaceSection(await readFile(file, 'utf8'), part, text));
}

/** Writes the last full run, or the run in `file`, to the README and performance docs. */
export async function run([file = RESULTS_FILE]: string[]): Promise<void> {
  const results: Results = JSON.parse(await readFile(file, 'utf8'));
  const flaws = flawsOfRun(results.rows);
  if (results.commit.endsWith('-dirty')) flaws.push('the run had uncommitted changes');
  if (flaws.length > 0) throw new Error(`cannot publish ${file}: ${flaws.join('; ')}`);
  const { rows } = results;
  await writeFile(`docs/${CHART}`, renderChart(results));
  await rewrite(
    'README.md',
    'chart',
    `![${CAPTION}](docs/${CHART})\n\n${formatReadmeSummary(rows)}`,
  );
  await rewrite(PAGE, 'chart', `${formatSummary(rows)}\n\n![${CAPTION}](../${CHART})`);
  await rewrite(PAGE, 'tables', formatTables(results));
  await rewrite(PAGE, 'tuning', formatTuningEffects(rows));
  await rewrite('docs/maintainers/performance.md', 'targets', formatTargets(rows));
  console.log(
    `updated README.md, docs/reference/benchmarks.md and docs/maintainers/performance.md from ${file}`,
  );
}
