import { contenders } from '../plan/contenders.ts';
import { costComparisons } from '../plan/operations.ts';
import { formatNumber, formatRatio, formatTable } from './markdown.ts';
import {
  comparedSeries,
  type Field,
  fastestBaseline,
  isComparable,
  medianOf,
  type RowResult,
  ratioOf,
  totalOf,
} from './results.ts';

const { lmdb, node, bolt, go, durable, inMemory, inlineFSM, workerFSM } = contenders;

/** The lowest acceptable ratio to the baseline's faster configuration. */
const MIN_RATIOS: readonly (readonly [
  id: string,
  ours: string,
  baseline: string,
  min: number,
  field?: Field,
])[] = [
  ['snapshot/degraded', lmdb.name, bolt.name, 20],
  ['snapshot/degraded', node.name, go.name, 20],
  // The snapshot may take 1.5 times as long as Go's.
  ['snapshot/degraded', lmdb.name, bolt.name, 1 / 1.5, 'snapshotMs'],
  ['snapshot/degraded', node.name, go.name, 1 / 1.5, 'snapshotMs'],
  ['write/1', node.name, go.name, 0.8],
  ['write/1024', lmdb.name, bolt.name, 2.5],
  ['write/1024', lmdb.name, go.name, 1],
  ['write/1024', node.name, go.name, 1.3],
  ['write/4k', node.name, go.name, 1.2],
  ['write/4k', lmdb.name, bolt.name, 1.5],
  ['write/4k', lmdb.name, go.name, 0.8],
  ['write/4k', node.name, go.name, 1, 'p99Ms'],
  ['write/64k', node.name, go.name, 1.2],
  ['write/64k', lmdb.name, go.name, 0.8],
  ['sustained/4k', node.name, go.name, 1.3],
  ['sustained/4k', node.name, go.name, 5, 'p99Ms'],
  ['worker/1', workerFSM.name, inlineFSM.name, 0.6],
  ['worker/64', workerFSM.name, inlineFSM.name, 0.6],
  ['worker/1024', workerFSM.name, inlineFSM.name, 0.6],
  ['service/lmdb', lmdb.name, bolt.name, 1],
  ['recovery/return-1000', lmdb.name, bolt.name, 1.5],
  ['recovery/return-1000', node.name, go.name, 1.5],
  ['recovery/return-200', lmdb.name, bolt.name, 2],
  ['recovery/return-200', node.name, go.name, 2],
  ['recovery/records', lmdb.name, bolt.name, 1],
  ['recovery/records', node.name, go.name, 1],
  ['durable/64', durable.name, inMemory.name, 0.6],
  // The baseline's times grow with the state, so these correspond to 10 and 100 at 1 GB.
  ['durable/large', durable.name, inMemory.name, 2.5],
  ['durable/large', durable.name, inMemory.name, 25, 'snapshotMs'],
  ...costComparisons(1).flatMap(({ id, sides: [ours, baseline], sizes, target }) =>
    sizes
      .filter(({ name, calls }) => name === 'large' || calls !== undefined)
      .map(({ name }) => [`${id}/${name}`, ours.name, baseline.name, target] as const),
  ),
];

/** The highest acceptable median. Failed writes are summed, so that no round can hide any. */
const MAX_VALUES: readonly (readonly [id: string, field: Field, max: number])[] = [
  ['snapshot/degraded', 'failedWrites', 0],
  ['service/lmdb', 'failedWrites', 0],
  ['durable/large', 'heapMB', 100],
  ['cost/backup/large', 'fullCollections', 0],
  ['cost/restore/large', 'fullCollections', 0],
];

const mark = (isMet: boolean): string => (isMet ? '' : ', **missed**');

function linesOf(row: RowResult): string[][] {
  const label = (field = 'value') => `\`${row.id}\`${field === 'value' ? '' : `, ${field}`}`;
  const ratios = MIN_RATIOS.filter(([id]) => id === row.id).map(([, name, other, min, field]) => {
    const target = `≥ ${formatNumber(min)}`;
    if (!isComparable(row)) return [label(field), name, other, 'not comparable', target];
    const ours = comparedSeries(row).find(({ contender }) => contender.name === name);
    const baseline = fastestBaseline(row, other);
    const ratio = ours && baseline && ratioOf(row, ours, baseline, field);
    const result = ratio ? formatRatio(ratio) : 'no result';
    return [label(field), name, other, result, `${target}${mark((ratio?.middle ?? 0) >= min)}`];
  });
  const values = MAX_VALUES.filter(([id]) => id === row.id).flatMap(([, field, max]) =>
    row.ours.map((ours) => {
      const value = field === 'failedWrites' ? totalOf(ours, field) : medianOf(ours, field);
      return [
        label(field),
        ours.contender.name,
        '',
        formatNumber(value),
        `≤ ${max}${mark(value <= max)}`,
      ];
    }),
  );
  if (!row.hasLargeHeap && row.id !== 'snapshot/degraded') return [...ratios, ...values];
  const count = row.ours.reduce((sum, { elections = Number.NaN }) => sum + elections, 0);
  return [
    ...ratios,
    ...values,
    [label('elections'), 'quorate', '', `${count}`, `0${mark(count === 0)}`],
  ];
}

/** A Markdown table of all targets, with the missed ones marked. */
export function formatTargets(rows: readonly RowResult[]): string {
  return formatTable(
    ['Benchmark', 'System', 'Baseline', 'Result', 'Target'],
    rows.flatMap(linesOf),
  );
}
