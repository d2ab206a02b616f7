import type { Sample } from '../measure/round.ts';
import { NO_RAFT } from '../plan/contenders.ts';
import { type Interval, median } from '../statistics.ts';
import { comparisonsOf, medianOf, type Results, type RowResult } from './results.ts';

/** A number with as many digits as a measurement has. */
export function shown(value: number, digits = 3): string {
  return value.toLocaleString('en', { maximumSignificantDigits: digits });
}

/** A line of a table in Markdown. */
export function tableRow(cells: readonly string[]): string {
  return `| ${cells.join(' | ')} |`;
}

/** The first two lines of such a table. */
export function tableHead(cells: readonly string[]): string[] {
  return [tableRow(cells), `|${'---|'.repeat(cells.length)}`];
}

function latencyOf(samples: readonly Sample[]): string {
  const times = [medianOf(samples, 'p50Ms'), medianOf(samples, 'p99Ms')];
  return times.some(Number.isNaN) ? '' : ` (${times.map((ms) => shown(ms, 2)).join(', ')})`;
}

function ratioOf({ low, middle, high }: Interval): string {
  return `**${shown(middle)}** (${shown(low, 2)}–${shown(high, 2)})`;
}

function linesOf(result: RowResult, hasLimit: boolean): string[] {
  const limit = result.limit === undefined ? '' : `${shown(medianOf(result.limit, 'value'))}/s`;
  return comparisonsOf(result).map(({ name, unit, medians, ratio }) => {
    const cellOf = (side: 0 | 1): string =>
      `${shown(medians[side])}${unit === '/s' ? '' : ' '}${unit}${latencyOf(result.samples[side])}`;
    const cells = [name, cellOf(0), cellOf(1), ratioOf(ratio)];
    return tableRow(hasLimit ? [...cells, limit] : cells);
  });
}

function namesOf({ row }: RowResult): string {
  return `${row.pair[0].name} against ${row.pair[1].name}`;
}

/** A table in Markdown for each pair of contenders. */
export function tablesOf(rows: readonly RowResult[]): string {
  const tables = [...new Set(rows.map(namesOf))].map((names) => {
    const results = rows.filter((result) => namesOf(result) === names);
    const hasLimit = results.some(({ limit }) => limit !== undefined);
    const contenders = results[0]?.row.pair.map(({ name }) => name) ?? [];
    const head = tableHead(['', ...contenders, 'ratio', ...(hasLimit ? [NO_RAFT] : [])]);
    return [...head, ...results.flatMap((result) => linesOf(result, hasLimit))].join('\n');
  });
  return tables.join('\n\n');
}

/** A table in Markdown of the rows that have an aim, which says where it is missed. */
export function aimsOf(rows: readonly RowResult[]): string {
  const lines = rows.flatMap((result) => {
    const { row, samples, limit } = result;
    const ofLimit = limit && medianOf(limit, 'value') / medianOf(samples[1], 'value');
    return comparisonsOf(result).flatMap(({ name, ratio, aim }) => {
      if (aim === null) return [];
      const verdict = aim.isReached ? aim.text : `${aim.text}, **missed**`;
      const cells = [`\`${row.id}\``, name, row.pair[1].name, ratioOf(ratio), verdict];
      return [tableRow([...cells, ofLimit === undefined ? '' : shown(ofLimit)])];
    });
  });
  const head = tableHead(['row', '', 'against', 'ratio', 'aim', `ratio of ${NO_RAFT}`]);
  return [...head, ...lines].join('\n');
}

/** What a row came to, and the processor time that each process needs for an operation. */
export function progressOf(result: RowResult): string {
  const costs = ([0, 1] as const).flatMap((side) => {
    const rounds = result.samples[side].map(({ cpuMicroseconds = [] }) => cpuMicroseconds);
    const times = rounds[0]?.map((_, at) => median(rounds.map((each) => each[at] ?? Number.NaN)));
    if (times === undefined || times.length === 0) return [];
    const sum = times.map((time) => shown(time)).join(' + ');
    return [`${result.row.pair[side].name}: ${sum} µs of processor time, the leader first`];
  });
  return [...linesOf(result, result.limit !== undefined), ...costs]
    .map((line) => `  ${line}`)
    .join('\n');
}

/** Where and how a run was made, in Markdown. */
export function originOf({ date, command, machine, etcd }: Results): string {
  const { cpu, cores, memoryGiB, system, node, go, fsyncMs } = machine;
  const versions = [`Node ${node}`, go, ...(etcd === null ? [] : [`etcd ${etcd}`])].join(', ');
  return [
    `One run of \`${command}\` on ${date.slice(0, 10)}, with ${versions}.`,
    `All processes share ${cores} cores of ${cpu} and ${memoryGiB} GiB, on ${system}.`,
    `An fsync of 4 KiB takes ${shown(fsyncMs, 2)} ms.`,
  ].join('\n');
}
