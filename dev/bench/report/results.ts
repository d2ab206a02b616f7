import type { Machine } from '../measure/machine.ts';
import type { Sample } from '../measure/round.ts';
import type { Pair, Row } from '../plan/rows.ts';
import { type Interval, median, ratioOfMedians } from '../statistics.ts';

/** The rounds of a row, in the order in which they were made; an aborted one is not among them. */
export interface RowResult {
  readonly row: Row;
  readonly samples: Pair<readonly Sample[]>;
  /** Those of "no Raft", if it took part. */
  readonly limit?: readonly Sample[];
}

/** A run, as it is saved. */
export interface Results {
  readonly date: string;
  readonly command: string;
  readonly machine: Machine;
  /** Its version, if it was measured. */
  readonly etcd: string | null;
  readonly rows: readonly RowResult[];
}

/** Of speeds more is better; of times and memory less is. */
type Unit = '/s' | 'ms' | 'MB';
type Field = Exclude<keyof Sample, 'cpuMicroseconds'>;

/** A line of a table: one figure of both contenders. */
export interface Comparison {
  readonly name: string;
  readonly unit: Unit;
  readonly medians: Pair<number>;
  /** How many times as good ours is: above 1 it is better. */
  readonly ratio: Interval;
  readonly aim: { readonly text: string; readonly isReached: boolean } | null;
}

function valuesOf(samples: readonly Sample[], field: Field): number[] {
  return samples.map((sample) => sample[field] ?? Number.NaN);
}

/** The median of a field over the rounds; NaN if they lack it. */
export function medianOf(samples: readonly Sample[], field: Field): number {
  return median(valuesOf(samples, field));
}

function unitOf({ kind }: Row): Unit {
  if (kind === 'load' || kind === 'cold') return '/s';
  return kind === 'idle' ? 'MB' : 'ms';
}

/** What a row came to: one comparison, or three of a large state. */
export function comparisonsOf({ row, samples }: RowResult): Comparison[] {
  const compare = (name: string, field: Field, unit: Unit, aim?: number): Comparison => {
    const [ours, theirs] = [valuesOf(samples[0], field), valuesOf(samples[1], field)];
    const ratio = unit === '/s' ? ratioOfMedians(ours, theirs) : ratioOfMedians(theirs, ours);
    const judged = aim === undefined ? null : { text: `${aim}`, isReached: ratio.middle >= aim };
    return { name, unit, medians: [median(ours), median(theirs)], ratio, aim: judged };
  };
  if (row.kind !== 'large') return [compare(row.name, 'value', unitOf(row), row.aim)];
  const heap = compare(`${row.name}: heap`, 'heapMB', 'MB');
  const isReached = heap.medians[0] < row.maxHeapMB;
  return [
    compare(`${row.name}: start`, 'value', 'ms', row.aim),
    compare(`${row.name}: checkpoint or snapshot`, 'snapshotMs', 'ms', row.snapshotAim),
    { ...heap, aim: { text: `under ${row.maxHeapMB} MB`, isReached } },
  ];
}
