import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { chartsOf } from './charts.ts';
import { measuredOf, rowsPageOf, withMeasured } from './performance-page.ts';
import type { Results } from './results.ts';

const RESULTS = 'dev/bench/results';
const PAGE = 'docs/performance.md';
const CHARTS = 'docs/performance';

async function newestRun(): Promise<string> {
  const newest = (await readdir(RESULTS).catch(() => []))
    .filter((name) => name.endsWith('.json'))
    .sort()
    .at(-1);
  if (newest === undefined) throw new Error(`no run in ${RESULTS}: npm run bench makes one`);
  return path.join(RESULTS, newest);
}

/** Puts the newest run, or the one in the file `named`, into the pages on performance. */
export async function run([named]: string[]): Promise<void> {
  const file = named ?? (await newestRun());
  const results: Results = JSON.parse(await readFile(file, 'utf8'));
  const charts = chartsOf(results.rows);
  await mkdir(CHARTS, { recursive: true });
  for (const chart of charts) await writeFile(path.join(CHARTS, chart.file), chart.svg);
  await writeFile(path.join(CHARTS, 'rows.md'), rowsPageOf(results));
  const page = await readFile(PAGE, 'utf8');
  await writeFile(PAGE, withMeasured(page, measuredOf(results, charts)));
  console.log(`${PAGE} shows ${file}, with ${charts.length} charts`);
}
