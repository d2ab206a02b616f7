// Every statement about who is faster is derived from the results, so that it cannot go stale.
import type { Series } from '../measure/trial.ts';
import { contenders, settingsOf } from '../plan/contenders.ts';
import { formatList, formatNumber, formatRatio, formatTable, wrap } from './markdown.ts';
import { comparedSeries, fastestBaseline, medianOf, type RowResult, ratioOf } from './results.ts';

/** Medians within this factor of each other count as a tie. */
const TIE = 1.05;
const { lmdb, node, bolt, go } = contenders;

interface Comparison {
  readonly row: RowResult;
  readonly ours: Series;
  readonly baseline: Series;
  readonly ratio: number;
}

/** Compares one of our stores with Go, in the rows whose IDs match. */
function compare(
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
        .map((ours) => ({ row, ours, baseline, ratio: ratioOf(row, ours, baseline).middle }));
    });
}

const times = (ratio: number): string => `${formatNumber(ratio, 2)}×`;

function span(comparisons: readonly Comparison[]): string {
  const ratios = comparisons.map(({ ratio }) => ratio);
  return `${formatNumber(Math.min(...ratios), 2)} to ${formatNumber(Math.max(...ratios), 2)} times`;
}

function versus({ ours, baseline }: Comparison, unit: string): string {
  const [a, b] = [ours, baseline].map((series) => formatNumber(medianOf(series)));
  return `${a} ${unit} (Go: ${b} ${unit})`;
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
  const other = smallest === faster ? '' : `, or ${smallest} in its slower configuration`;
  return `The service's peak memory usage is ${own} (Go: ${faster}${other}).`;
}

function headlines(rows: readonly RowResult[]): string[] {
  const withBolt = span(compare(rows, /^write\//, lmdb.store, bolt.name));
  const withWAL = span(compare(rows, /^write\//, node.store, go.name));
  return [
    `With both sides tuned, quorate with LMDB has ${withBolt} the write throughput of hashicorp/raft with BoltDB, depending on the workload.`,
    `With a write-ahead log (WAL) on both sides, it has ${withWAL} the throughput of raft-wal.`,
    ...compare(rows, /^recovery\/kill$/).map(
      (each) => `Failover after a process crash takes ${versus(each, 'ms')}.`,
    ),
    ...compare(rows, /^service\//).map(
      (each) => `A service with a million records has a p99 latency of ${versus(each, 'ms')}.`,
    ),
  ];
}

/** Names the workloads in which Go's fastest configuration wins, with its factor. */
/** Names a workload, and the FSM's placement if the row compares both. */
function workloadOf({ row, ours }: Comparison): string {
  if (row.kind !== 'slowCommand') return row.name;
  const isInline = ours.contender.name === contenders.inlineFSM.name;
  return `${row.name} ${isInline ? 'without' : 'with'} \`newWorkerFSM\``;
}

function losses(comparisons: readonly Comparison[]): string[] {
  return comparisons
    .filter(({ ratio }) => ratio < 1 / TIE)
    .map((each) => `${workloadOf(each)} (${times(1 / each.ratio)})`);
}

/** Names the workloads in which Go wins with the same kind of store. */
function formatLikeForLikeLosses(rows: readonly RowResult[]): string {
  const lost = [
    ...compare(rows, /./, lmdb.store, bolt.name),
    ...compare(rows, /./, node.store, go.name),
  ].filter(({ ratio }) => ratio < 1 / TIE);
  const names = [...new Set(lost.map(workloadOf))];
  if (names.length === 0) return 'With the same kind of store, Go is at most 5% faster.';
  const factor = times(1 / Math.min(...lost.map(({ ratio }) => ratio)));
  return `With the same kind of store, Go is up to ${factor} faster in these workloads: ${formatList(names)}.`;
}

/** The paragraph under the README's chart: the results, where Go is faster, and one caveat. */
export function formatReadmeSummary(rows: readonly RowResult[]): string {
  const caveat =
    'All three servers share one machine, so a real network or a slower disk will change the ratios.';
  return wrap([...headlines(rows), formatLikeForLikeLosses(rows), caveat].join(' '));
}

/** The summary at the top of the benchmark page. */
export function formatSummary(rows: readonly RowResult[]): string {
  const verdicts = [
    { store: lmdb.store, name: 'LMDB' },
    { store: node.store, name: 'the WAL' },
  ].map(({ name, store }) => {
    const lost = losses(compare(rows, /./, store));
    return lost.length === 0
      ? `No Go configuration is more than 5% faster than quorate with ${name}.`
      : `**Go is faster** than quorate with ${name} in these workloads: ${formatList(lost)}.`;
  });
  const memory = compare(rows, /^service\//).map(formatMemory);
  const crossed = span(compare(rows, /^write\//, lmdb.store, go.name));
  const acrossStores = `quorate with LMDB has ${crossed} the write throughput of hashicorp/raft with raft-wal, which is Go's fastest store.`;
  return [...headlines(rows), ...memory, acrossStores, ...verdicts]
    .map((line) => wrap(`- ${line}`))
    .join('\n');
}

/** Compares each tuned contender with the same store at its defaults. */
export function formatTuningEffects(rows: readonly RowResult[]): string {
  const lines = rows.flatMap((row) =>
    comparedSeries(row).flatMap((tuned) => {
      const { name } = tuned.contender;
      const plain = row.ours.find(
        ({ contender }) => contender.isReference && contender.name === name,
      );
      if (plain === undefined || plain.samples.length === 0) return [];
      return [
        [row.name, name, settingsOf(tuned.contender), formatRatio(ratioOf(row, tuned, plain))],
      ];
    }),
  );
  return formatTable(['Workload', 'System', 'Settings', 'Ratio to the defaults'], lines);
}
