import type { Chart } from './charts.ts';
import { detailsOf, originOf, summaryOf } from './report.ts';
import type { Results } from './results.ts';

const BEGIN = '<!-- measured: written by dev/bench/report/publish.ts -->';
const END = '<!-- end of what was measured -->';

/** The page with another text between its two marks. @throws Error when the marks are not there */
export function withMeasured(page: string, text: string): string {
  const start = page.indexOf(BEGIN);
  const end = page.indexOf(END);
  if (start < 0 || end < start) throw new Error(`expected ${BEGIN} and behind it ${END}`);
  return `${page.slice(0, start)}${BEGIN}\n\n${text.trim()}\n\n${page.slice(end)}`;
}

function caveatOf({ caveat }: Results): string[] {
  return caveat === undefined ? [] : [caveat.replaceAll(/^/gm, '> ')];
}

/** What docs/performance.md shows of a run. */
export function measuredOf(results: Results, charts: readonly Chart[]): string {
  const images = charts.map(({ title, file }) => `![${title}](performance/${file})`);
  return [
    ...caveatOf(results),
    summaryOf(results),
    'Every row, with processor time and memory, is in [all rows](performance/rows.md).',
    ...images,
    originOf(results),
  ].join('\n\n');
}

/** The page of all rows. */
export function rowsPageOf(results: Results): string {
  const title = '# All rows of the benchmark';
  const back = '[Performance](../performance.md) says how they were measured.';
  const parts = [title, back, ...caveatOf(results), originOf(results), detailsOf(results)];
  return `${parts.join('\n\n').trim()}\n`;
}
