import { costComparisons } from '../plan/operations.ts';
import type { Interval } from '../statistics.ts';
import { formatNumber, formatTable, wrap } from './markdown.ts';
import { comparedSeries, fastestBaseline, medianOf, type RowResult, ratioOf } from './results.ts';

const CAPTION =
  "The next table divides the baseline's CPU time by quorate's, for single operations " +
  'without `tuneGC()`. **Above 1, quorate uses less.**';

function costRatioOf(row: RowResult): Interval | undefined {
  const [[ours], baseline] = [comparedSeries(row), fastestBaseline(row)];
  return ours && baseline && ratioOf(row, ours, baseline);
}

function formatCollections(rows: readonly RowResult[]): string[] {
  const [backup, restore] = ['backup', 'restore'].map((name) => {
    const ours = rows.find(({ id }) => id === `cost/${name}/large`)?.ours[0];
    return ours && formatNumber(medianOf(ours, 'fullCollections'));
  });
  if (backup === undefined || restore === undefined) return [];
  return [
    `Full garbage collections on a server with a million records: ${backup} during the large backup, and ${restore} during the large restore.`,
  ];
}

/** The benchmark page's paragraphs about the cost rows, with one table line for both sizes. */
export function formatCosts(rows: readonly RowResult[]): string[] {
  const lines = costComparisons(1).flatMap(({ id, title, sides: [, baseline], sizes }) => {
    const cells = sizes.flatMap(({ name, label }) => {
      const row = rows.find((each) => each.id === `${id}/${name}`);
      const ratio = row && costRatioOf(row);
      return ratio ? [`**${formatNumber(ratio.middle, 2)}** (${label})`] : [];
    });
    return cells.length === sizes.length ? [[title, baseline.name, ...cells]] : [];
  });
  if (lines.length === 0) return [];
  const table = formatTable(['Operation', 'Baseline', 'Small', 'Large'], lines);
  return [wrap(CAPTION), table, ...formatCollections(rows).map(wrap)];
}
