import type { Sample } from '../measure/round.ts';
import { median } from '../statistics.ts';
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
  return times.some(Number.isNaN) ? '' : times.map((ms) => shown(ms, 2)).join(', ');
}

function linesOf(result: RowResult): string[] {
  return comparisonsOf(result).map(({ name, unit, medians, ratio, aim }) => {
    const cellsOf = (side: 0 | 1): string[] => [
      `${shown(medians[side])}${unit === '/s' ? '' : ' '}${unit}`,
      latencyOf(result.samples[side]),
    ];
    const range = `${shown(ratio.low, 2)}–${shown(ratio.high, 2)}`;
    const verdict = aim === null ? '' : `${aim.text}${aim.isReached ? '' : ', **missed**'}`;
    const times = `**${shown(ratio.middle)}** (${range})`;
    return tableRow([name, ...cellsOf(0), ...cellsOf(1), times, verdict]);
  });
}

/** A table in Markdown for each pair of contenders. */
export function tablesOf(rows: readonly RowResult[]): string {
  const tables = new Map<string, string[]>();
  for (const result of rows) {
    const contenders = result.row.pair.flatMap(({ name }) => [name, 'p50, p99']);
    const head = tableHead(['', ...contenders, 'ratio', 'aim']).join('\n');
    tables.set(head, [...(tables.get(head) ?? []), ...linesOf(result)]);
  }
  return [...tables].map(([head, lines]) => [head, ...lines].join('\n')).join('\n\n');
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
  return [...linesOf(result), ...costs].map((line) => `  ${line}`).join('\n');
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
