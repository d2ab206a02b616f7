import type { Machine } from '../measure/machine.ts';
import type { Sample } from '../measure/round.ts';
import type { Series } from '../measure/trial.ts';
import { defaultRows, isEmulated, type Row } from '../plan/rows.ts';
import { type Interval, median, ratioOfMedians } from '../statistics.ts';

/** Each of the service's servers takes one snapshot. */
const SNAPSHOTS_PER_ROUND = 3;

/** The measurements of a row. */
export interface RowResult extends Pick<Row, 'id' | 'name' | 'kind' | 'hasLargeHeap'> {
  readonly ours: readonly Series[];
  readonly baselines: readonly Series[];
}

/** The saved results of a benchmark run. */
export interface Results {
  readonly date: string;
  readonly command: string;
  readonly machine: Machine;
  /** The etcd version, or `null` if etcd was not measured. */
  readonly etcd: string | null;
  readonly rows: readonly RowResult[];
}

/** Encodes a run as JSON, with one line per row and four significant digits. */
export function serialize({ rows, ...header }: Results): string {
  const round = (_key: string, value: unknown) =>
    typeof value === 'number' ? Number(value.toPrecision(4)) : value;
  const lines = rows.map((row) => JSON.stringify(row, round));
  return `${JSON.stringify(header, round).slice(0, -1)},"rows":[\n${lines.join(',\n')}\n]}\n`;
}

/** A measured quantity. */
export type Field = keyof Sample;

/** A field's value in each round. CPU time is summed over the processes. */
export function valuesOf({ samples }: Series, field: Field): number[] {
  return samples.map((sample) =>
    [sample[field] ?? Number.NaN].flat().reduce((sum, value) => sum + value, 0),
  );
}

/** The median of a field over the rounds; NaN if they lack it. */
export function medianOf(series: Series, field: Field = 'value'): number {
  return median(valuesOf(series, field));
}

/** The sum of a field over the rounds; NaN if they lack it, or if there are none. */
export function totalOf(series: Series, field: Field): number {
  const values = valuesOf(series, field);
  return values.length === 0 ? Number.NaN : values.reduce((sum, value) => sum + value);
}

/** Whether a row's `value` is a rate. For every other quantity, lower is better. */
export function isThroughput({ kind }: Pick<RowResult, 'kind'>): boolean {
  return kind === 'load' || kind === 'cold';
}

/** Whether a run includes the rows with emulated delays, which not every machine can measure. */
export function hasDelayRows(rows: readonly RowResult[]): boolean {
  return rows.some(({ kind }) => kind === 'delay');
}

/**
 * Whether every contender did the same work. In the service row, a snapshot that outlasts the load
 * leaves part of its cost unmeasured.
 */
export function isComparable({ ours, baselines }: RowResult): boolean {
  return [...ours, ...baselines]
    .flatMap(({ samples }) => samples)
    .every(({ snapshots }) => snapshots === undefined || snapshots === SNAPSHOTS_PER_ROUND);
}

/** The rows that a run still needs to be published. It may omit a whole emulated group. */
export function missingRowIDs(rows: readonly RowResult[]): string[] {
  return defaultRows(1)
    .filter((row) => !isEmulated(row) || rows.some(({ kind }) => kind === row.kind))
    .map(({ id }) => id)
    .filter((id) => !rows.some((row) => row.id === id));
}

/** Compares two contenders. Above 1, `ours` is better. */
export function ratioOf(
  row: RowResult,
  ours: Series,
  baseline: Series,
  field: Field = 'value',
): Interval {
  return field === 'value' && isThroughput(row)
    ? ratioOfMedians(valuesOf(ours, field), valuesOf(baseline, field))
    : ratioOfMedians(valuesOf(baseline, field), valuesOf(ours, field));
}

/** The baseline with the best median, optionally among those with the given name. */
export function fastestBaseline(
  row: Pick<RowResult, 'kind' | 'baselines'>,
  name?: string,
): Series | undefined {
  const sign = isThroughput(row) ? -1 : 1;
  return row.baselines
    .filter(({ samples }) => samples.length > 0)
    .filter(({ contender }) => name === undefined || contender.name === name)
    .sort((a, b) => sign * (medianOf(a) - medianOf(b)))[0];
}

/** The faster configuration of each baseline system, such as Go with BoltDB. */
export function fasterConfigurations(row: RowResult): Series[] {
  const names = new Set(row.baselines.map(({ contender }) => contender.name));
  return [...names].flatMap((name) => fastestBaseline(row, name) ?? []);
}

/** Our contenders that have a result and are compared with the baselines. */
export function comparedSeries({ ours }: RowResult): Series[] {
  return ours.filter(({ contender, samples }) => !contender.isReference && samples.length > 0);
}
