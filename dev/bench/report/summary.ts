// Every statement about who is faster is derived from the results, so that it cannot go stale.
import type { Series } from '../measure/trial.ts';
import { contenders, settingsOf } from '../plan/contenders.ts';
import { isEmulated } from '../plan/rows.ts';
import { formatList, formatNumber, formatRatio, formatTable, wrap } from './markdown.ts';
import {
  comparedSeries,
  type Field,
  fastestBaseline,
  hasDelayRows,
  isComparable,
  medianOf,
  type RowResult,
  ratioOf,
} from './results.ts';

/** Medians within this factor of each other count as a tie. */
const TIE = 1.05;
const { lmdb, node, bolt, go } = contenders;
/** Plain names for the README, by row ID or group. Any other row appears under its own name. */
const PLAIN_NAMES = new Map([
  ['delay', 'some workloads with delays'],
  ['snapshot', 'writes during large snapshots'],
  ['write/1', 'a single writer'],
  ['write/64', '64 writers'],
  ['write/1024', '1,024 writers'],
  ['write/4k', '4 KiB commands'],
  ['write/64k', '64 KiB commands'],
  ['read/1', 'a single reader'],
  ['slow/command', 'slow commands on the main thread'],
  ['heap/4k', 'a large heap'],
  ['heap/install', 'snapshot transfers'],
]);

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

/** Compares LMDB with BoltDB, and the WAL with raft-wal. */
function compareSimilarStores(rows: readonly RowResult[], ids: RegExp): Comparison[] {
  return [...compare(rows, ids, lmdb.store, bolt.name), ...compare(rows, ids, node.store, go.name)];
}

const times = (ratio: number): string => `${formatNumber(ratio, 2)}×`;

function span(comparisons: readonly Comparison[]): string {
  const ratios = comparisons.map(({ ratio }) => ratio);
  return `${formatNumber(Math.min(...ratios), 2)} to ${formatNumber(Math.max(...ratios), 2)} times`;
}

function versus({ ours, baseline }: Comparison, unit: string, field?: Field): string {
  const [a, b] = [ours, baseline].map((series) => formatNumber(medianOf(series, field)));
  return `${a} ${unit} (Go: ${b} ${unit})`;
}

function formatService(comparison: Comparison): string {
  const result = `During snapshots, a service with a million records has a median latency of ${versus(comparison, 'ms', 'p50Ms')} and a p99 latency of ${versus(comparison, 'ms')}.`;
  if (isComparable(comparison.row)) return result;
  return `${result} **These figures are not comparable**, because some snapshots [finished after the load had ended](#service-latency).`;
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

/** Leaves out the slow leader, which is a fault and would dominate the range. */
function formatDelays(rows: readonly RowResult[]): string {
  if (!hasDelayRows(rows)) {
    return 'These figures come from three servers on one machine, with no added network or disk delay.';
  }
  const shares = compareSimilarStores(rows, /^delay\/(lan|wan)-/).map(({ ratio }) => 100 / ratio);
  const [low, high] = [Math.min(...shares), Math.max(...shares)].map(Math.round);
  return `With emulated network and disk delays on healthy servers, quorate's median write latency is ${low}% to ${high}% of hashicorp/raft's with the same kind of store.`;
}

function headlines(rows: readonly RowResult[]): string[] {
  const withBolt = span(compare(rows, /^write\//, lmdb.store, bolt.name));
  const withWAL = span(compare(rows, /^write\//, node.store, go.name));
  return [
    formatDelays(rows),
    ...compare(rows, /^delay\/slow-leader$/, node.store, go.name).map(
      (each) =>
        `When only the leader's disk is slow, the median write latency with a write-ahead log is ${versus(each, 'ms')}.`,
    ),
    ...compare(rows, /^snapshot\/degraded$/, lmdb.store, bolt.name).map(
      (each) =>
        `When one follower is down and a snapshot saturates the other's emulated disk, the p99 write latency with LMDB or BoltDB is ${versus(each, 'ms')}, and the snapshot takes ${versus(each, 'ms', 'snapshotMs')}.`,
    ),
    `On loopback, with both sides tuned, quorate with LMDB has ${withBolt} the write throughput of hashicorp/raft with BoltDB, depending on the workload.`,
    `With a write-ahead log (WAL) on both sides, it has ${withWAL} the throughput of raft-wal.`,
    ...compare(rows, /^recovery\/kill$/).map(
      (each) => `Failover after a process crash takes ${versus(each, 'ms')}.`,
    ),
    ...compare(rows, /^service\//).map(formatService),
  ];
}

/** Names a workload, and the FSM's placement if the row compares both. */
function workloadOf({ row, ours }: Comparison): string {
  if (row.kind !== 'slowCommand') return row.name;
  const isInline = ours.contender.name === contenders.inlineFSM.name;
  return `${row.name} ${isInline ? 'without' : 'with'} \`newWorkerFSM\``;
}

/** Names the workloads in which Go's fastest configuration wins, with its factor. */
function losses(comparisons: readonly Comparison[]): string[] {
  return comparisons
    .filter(({ ratio }) => ratio < 1 / TIE)
    .map((each) => `${workloadOf(each)} (${times(1 / each.ratio)})`);
}

function plainNameOf({ row }: Comparison): string {
  const [group = ''] = row.id.split('/');
  return PLAIN_NAMES.get(row.id) ?? PLAIN_NAMES.get(group) ?? row.name;
}

/** Names the workloads in which Go wins with the same kind of store. */
function formatSimilarStoreLosses(rows: readonly RowResult[]): string {
  const lost = compareSimilarStores(rows, /./).filter(({ ratio }) => ratio < 1 / TIE);
  if (lost.length === 0) return 'With similar stores, Go is at most 5% faster in any workload.';
  const names = [...new Set(lost.map(plainNameOf))];
  const factor = formatNumber(1 / Math.min(...lost.map(({ ratio }) => ratio)), 2);
  const where = lost.some(({ row }) => isEmulated(row)) ? '' : ' on loopback';
  return `With similar stores, Go is up to ${factor} times as fast${where} for ${formatList(names)}.`;
}

/** The three sentences under the README's chart: delays, loopback, and where Go is faster. */
export function formatReadmeSummary(rows: readonly RowResult[]): string {
  const throughput = span(compareSimilarStores(rows, /^write\//));
  const loopback = `On loopback, with similar stores and both sides tuned, quorate has ${throughput} the write throughput of hashicorp/raft.`;
  return wrap([formatDelays(rows), loopback, formatSimilarStoreLosses(rows)].join(' '));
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
      : `With its fastest store, **Go is faster** than quorate with ${name} in these workloads: ${formatList(lost)}.`;
  });
  const memory = compare(rows, /^service\//).map(formatMemory);
  const crossed = span(compare(rows, /^write\//, lmdb.store, go.name));
  const acrossStores = `On loopback, quorate with LMDB has ${crossed} the write throughput of hashicorp/raft with raft-wal, which is Go's fastest store.`;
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
