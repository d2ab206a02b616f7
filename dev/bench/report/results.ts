import type { DiscoveryCost } from '../measure/discovery.ts';
import type { Machine } from '../measure/machine.ts';
import type { Sample } from '../measure/round.ts';
import { type ContenderName, contenders } from '../plan/contenders.ts';
import type { Row } from '../plan/rows.ts';
import { type Interval, median, ratioOfMedians } from '../statistics.ts';

/** The rounds of a row, in the order in which they were made; an aborted one is not among them. */
export interface RowResult {
  readonly row: Row;
  readonly samples: Readonly<Partial<Record<ContenderName, readonly Sample[]>>>;
  /** Rounds that were made again, because leadership was lost in the middle. */
  readonly repeated: Readonly<Partial<Record<ContenderName, number>>>;
}

/** A whole run, as it is written to dev/bench/results. */
export interface Results {
  readonly date: string;
  readonly command: string;
  readonly machine: Machine;
  /** What was later found to be wrong with the run. The pages show it above their tables. */
  readonly caveat?: string;
  readonly rows: readonly RowResult[];
  /** Runs before 2026-12-20 have none, nor have those without that row. */
  readonly discovery?: readonly DiscoveryCost[];
}

/** What the values of a row are. Of speeds more is better; of times and memory less is. */
export type Unit = '/s' | 'ms' | 'MiB';

export function unitOf({ kind }: Row): Unit {
  if (kind === 'load') return '/s';
  return kind === 'idle' ? 'MiB' : 'ms';
}

export function valuesOf({ samples }: RowResult, name: ContenderName): number[] {
  return (samples[name] ?? []).map(({ value }) => value);
}

function p99Of({ samples }: RowResult, name: ContenderName): number[] {
  return (samples[name] ?? []).flatMap(({ p99Ms }) => p99Ms ?? []);
}

/** Which of ours another one is compared with: best settings with best settings. */
export function rivalOf({ contenders: all }: Row, name: ContenderName): ContenderName {
  return name === 'walBest' && all.includes('oursBest') ? 'oursBest' : (all[0] ?? name);
}

/** How many times as good ours is: above 1 it is better. */
function ratioOf(ours: readonly number[], theirs: readonly number[], unit: Unit): Interval | null {
  if (ours.length === 0 || theirs.length === 0) return null;
  return unit === '/s' ? ratioOfMedians(ours, theirs) : ratioOfMedians(theirs, ours);
}

/** How many times as good ours is as another one: above 1 it is better. */
export function ratioTo(result: RowResult, name: ContenderName): Interval | null {
  const { row } = result;
  return ratioOf(valuesOf(result, rivalOf(row, name)), valuesOf(result, name), unitOf(row));
}

/** A ratio that was aimed at, and what it came to. */
export interface Comparison {
  readonly row: string;
  readonly against: string;
  readonly unit: Unit;
  /** Medians. */
  readonly ours: number;
  readonly theirs: number;
  readonly ratio: Interval;
  /** What the ratio is meant to be at least. */
  readonly aim: number;
  readonly isReached: boolean;
}

function compare(
  names: Pick<Comparison, 'row' | 'against' | 'unit'>,
  ours: readonly number[],
  theirs: readonly number[],
  aim: number | undefined,
): Comparison[] {
  const ratio = ratioOf(ours, theirs, names.unit);
  if (ratio === null || aim === undefined) return [];
  const isReached = ratio.middle >= aim;
  return [{ ...names, ours: median(ours), theirs: median(theirs), ratio, aim, isReached }];
}

/** Every ratio that was aimed at, in the order of the rows. */
export function comparisonsOf(rows: readonly RowResult[]): Comparison[] {
  return rows.flatMap((result) => {
    const { row } = result;
    const found = row.contenders.flatMap((name) => {
      const { ratio, p99 } = row.aims?.[name] ?? {};
      const rival = rivalOf(row, name);
      const speed = { row: row.name, against: contenders[name].name, unit: unitOf(row) };
      const slowest = { ...speed, row: `${row.name}: p99`, unit: 'ms' } as const;
      return [
        ...compare(speed, valuesOf(result, rival), valuesOf(result, name), ratio),
        ...compare(slowest, p99Of(result, rival), p99Of(result, name), p99),
      ];
    });
    const { limitMs, contenders: all } = row;
    const [first] = all;
    if (limitMs === undefined || first === undefined) return found;
    const names = { row: row.name, against: 'what it may take', unit: 'ms' } as const;
    return [...found, ...compare(names, valuesOf(result, first), [limitMs], 1)];
  });
}
