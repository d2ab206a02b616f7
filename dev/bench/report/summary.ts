// Every statement about who is faster is derived from the results, so that it cannot go stale.
import type { Series } from '../measure/trial.ts';
import { contenders, settingsOf } from '../plan/contenders.ts';
import type { Interval } from '../statistics.ts';
import { formatCosts } from './costs.ts';
import { formatFactor, formatNumber, formatRatio, formatTable, wrap } from './markdown.ts';
import { formatValue } from './report.ts';
import {
  comparedSeries,
  type Field,
  fastestBaseline,
  isComparable,
  medianOf,
  type RowResult,
  ratioOf,
  winnerOf,
} from './results.ts';

const { lmdb, node, bolt, go } = contenders;

/** One of our contenders and the Go configuration that it is compared with. */
export interface Comparison {
  readonly row: RowResult;
  readonly ours: Series;
  readonly baseline: Series;
  readonly ratio: Interval;
}

/** Compares one of our stores with Go, in the rows whose IDs match. */
export function compare(
  rows: readonly RowResult[],
  ids: RegExp,
  store?: string,
  other?: string,
): Comparison[] {
  return rows
    .filter(({ id }) => ids.test(id))
    .flatMap((row) => {
      const baseline = fastestBaseline(row, other);
      if (baseline?.contender.kind !== 'go') return [];
      return comparedSeries(row)
        .filter(
          ({ contender }) =>
            store === undefined || ('store' in contender && contender.store === store),
        )
        .map((ours) => ({ row, ours, baseline, ratio: ratioOf(row, ours, baseline) }));
    });
}

/** Says which side did better, and by how much. */
export function formatVerdict({ row, ratio }: Comparison): string {
  if (!isComparable(row)) return 'not comparable';
  const winner = winnerOf(ratio);
  return winner === null ? 'no clear difference' : `${winner} by ${formatFactor(ratio)}`;
}

function versus({ ours, baseline }: Comparison, field: Field): string {
  return `${formatValue(ours, field, ' ms')}, against Go's ${formatValue(baseline, field, ' ms')}`;
}

function formatSnapshot(comparison: Comparison): string {
  return `In the chart's snapshot workload, quorate uses \`withSnapshotWorker\`, and syncs the file in small steps so that writes can continue. With LMDB, its snapshot takes ${versus(comparison, 'snapshotMs')} with BoltDB.`;
}

function formatService(comparison: Comparison): string {
  const describe = (series: Series): string => {
    const { samples } = series;
    const worstMs = Math.max(...samples.map(({ value }) => value));
    const collected = samples.filter(({ fullCollections = 0 }) => fullCollections > 0).length;
    return `${formatNumber(medianOf(series))} ms in the median round and ${formatNumber(worstMs)} ms in the worst, with a full garbage collection in ${collected} of ${samples.length} rounds`;
  };
  const result = `The service holds a million records, and takes its snapshots **without a worker thread**. Its p99 latency is ${describe(comparison.ours)}. Go's is ${describe(comparison.baseline)}.`;
  if (isComparable(comparison.row)) return result;
  return `${result} **These figures are not comparable**, because some snapshots finished after the load had ended.`;
}

/** Go's faster configuration may trade memory for speed, so the sentence names its smallest too. */
function formatMemory({ row, ours, baseline }: Comparison): string {
  const peakMB = (series: Series): number => medianOf(series, 'peakMB');
  const measured = row.baselines.filter(({ samples }) => samples.length > 0);
  const [own, faster, smallest] = [
    peakMB(ours),
    peakMB(baseline),
    Math.min(...measured.map(peakMB)),
  ].map((megabytes) => `${formatNumber(megabytes)} MB`);
  const other = smallest === faster ? '' : `, or ${smallest} in its other configuration`;
  return `The service's peak memory usage is ${own} (Go: ${faster} with ${settingsOf(baseline.contender)}${other}).`;
}

const VERDICTS_CAPTION =
  'The table shows which side did better with each pair of log stores. A winner beat the other ' +
  'side in every pairing of rounds, and by more than 5% in the median. An empty cell was not measured.';

const VERDICTS_MEASURES =
  'Workloads with a round trip compare median write latency, and the 400 MB snapshots compare p99 ' +
  'latency. Writers and readers on loopback compare throughput, and take snapshots only where the ' +
  'row says "compacting". Transfers and recoveries compare elapsed time.';

function formatVerdicts(rows: readonly RowResult[]): string {
  const pairs = [
    [lmdb, bolt],
    [lmdb, go],
    [node, go],
  ] as const;
  const lines = rows.flatMap((row) => {
    const cells = pairs.map(([ours, other]) =>
      compare(
        [row],
        /^(delay|snapshot|write|sustained|read|heap|service|recovery)\//,
        ours.store,
        other.name,
      )
        .map(formatVerdict)
        .join(),
    );
    return cells.some(Boolean) ? [[row.name, ...cells]] : [];
  });
  return formatTable(
    ['Workload', 'LMDB vs. BoltDB', 'LMDB vs. raft-wal', 'WAL vs. raft-wal'],
    lines,
  );
}

/** The summary at the top of the benchmark page. */
export function formatSummary(rows: readonly RowResult[]): string {
  const notes = [
    ...compare(rows, /^snapshot\/degraded$/, lmdb.store, bolt.name).map(formatSnapshot),
    ...compare(rows, /^service\//).flatMap((each) => [formatService(each), formatMemory(each)]),
  ];
  const list = notes.map((line) => wrap(`- ${line}`)).join('\n');
  const captions = [VERDICTS_CAPTION, VERDICTS_MEASURES].map(wrap);
  return [...captions, formatVerdicts(rows), list, ...formatCosts(rows)].join('\n\n');
}

/** Compares each of a store's configurations with the next one, which lacks some of its settings. */
export function formatTuningEffects(rows: readonly RowResult[]): string {
  const lines = rows.flatMap((row) =>
    row.ours.flatMap((tuned, at) => {
      const plain = row.ours[at + 1];
      if (!plain?.contender.isReference || plain.contender.name !== tuned.contender.name) return [];
      if (plain.samples.length === 0 || tuned.samples.length === 0) return [];
      const had = settingsOf(plain.contender).split(', ');
      const added = settingsOf(tuned.contender)
        .split(', ')
        .filter((one) => !had.includes(one));
      const addedMB = medianOf(tuned, 'memoryMB') - medianOf(plain, 'memoryMB');
      const memory = Number.isNaN(addedMB) ? '' : String(Math.round(addedMB));
      return [
        [
          row.name,
          tuned.contender.name,
          added.join(', '),
          formatRatio(ratioOf(row, tuned, plain)),
          memory,
        ],
      ];
    }),
  );
  return formatTable(['Workload', 'System', 'Added setting', 'Ratio', 'Added memory, MB'], lines);
}
