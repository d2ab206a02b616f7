import type { DiscoveryCost } from '../measure/discovery.ts';
import { contenders } from '../plan/contenders.ts';
import { DISCOVERY } from '../plan/rows.ts';
import { type Interval, median } from '../statistics.ts';
import {
  comparisonsOf,
  type Results,
  type RowResult,
  ratioTo,
  unitOf,
  valuesOf,
} from './results.ts';

const MIB = 2 ** 20;

/** A number with as many digits as a measurement has. */
export function shown(value: number): string {
  if (Number.isNaN(value)) return '–';
  return value.toLocaleString('en', { maximumSignificantDigits: value < 1000 ? 3 : 5 });
}

function rangeOf({ low, high }: Interval): string {
  return `${shown(low)} to ${shown(high)}`;
}

/** A line of a table in Markdown. */
export function tableRow(cells: readonly string[]): string {
  return `| ${cells.join(' | ')} |`;
}

/** The first two lines of such a table. */
export function tableHead(cells: readonly string[]): string[] {
  return [tableRow(cells), `|${'---|'.repeat(cells.length)}`];
}

function rowTable(result: RowResult): string[] {
  const { row, samples, repeated } = result;
  const unit = unitOf(row) === '/s' ? 'per second' : unitOf(row);
  const lines = [
    `## ${row.name}`,
    '',
    ...tableHead(['', unit, 'p50 ms', 'p99 ms', 'CPU µs', 'peak MiB', 'ratio, 95 %']),
  ];
  for (const name of row.contenders) {
    const of = samples[name] ?? [];
    const middle = (pick: (sample: (typeof of)[number]) => number | undefined): string =>
      shown(median(of.map((sample) => pick(sample) ?? Number.NaN)));
    const times = of[0]?.cpuMicroseconds?.map((_, i) => middle((s) => s.cpuMicroseconds?.[i]));
    const peaks = of[0]?.peakBytes?.map((_, i) => middle((s) => (s.peakBytes?.[i] ?? 0) / MIB));
    const isOurs = name === row.contenders[0] || name === 'oursBest';
    const ratio = isOurs ? null : ratioTo(result, name);
    const again = repeated[name] ?? 0;
    lines.push(
      tableRow([
        contenders[name].name + (again > 0 ? ` (${again} rounds made again)` : ''),
        shown(median(valuesOf(result, name))),
        middle(({ p50Ms }) => p50Ms),
        middle(({ p99Ms }) => p99Ms),
        times?.join(', ') ?? '–',
        peaks?.join(', ') ?? '–',
        ratio === null ? '' : `**${shown(ratio.middle)}** (${rangeOf(ratio)})`,
      ]),
    );
  }
  return [...lines, ''];
}

function discoveryTable(costs: readonly DiscoveryCost[]): string[] {
  if (costs.length === 0) return [];
  return [
    `## ${DISCOVERY}`,
    '',
    'What each member does in a second:',
    '',
    ...tableHead(['members', 'packets', 'bytes', 'CPU ms']),
    ...costs.map(({ members, packets, bytes, busyMs }) =>
      tableRow([members, packets, bytes, busyMs].map(shown)),
    ),
    '',
  ];
}

/** The ratios that were aimed at, in Markdown. */
export function summaryOf({ rows }: Results): string {
  return [
    '**Above 1, quorate is better**: a ratio is its speed divided by theirs, or their time divided',
    'by its time. Where quorate is compared with itself, the aim is what the first may cost.',
    '',
    ...tableHead(['', 'quorate', 'other', 'which is', 'ratio', '95 %', 'aim']),
    ...comparisonsOf(rows).map(({ row, against, unit, ours, theirs, ratio, aim, isReached }) => {
      const [own, other] = [ours, theirs].map((value) => `${shown(value)} ${unit}`);
      const verdict = `${aim}, ${isReached ? 'reached' : 'missed'}`;
      const middle = `**${shown(ratio.middle)}**`;
      return tableRow([row, own ?? '', other ?? '', against, middle, rangeOf(ratio), verdict]);
    }),
  ].join('\n');
}

/** Where and how a run was made, in Markdown. */
export function originOf({ date, command, machine }: Results): string {
  const { cpu, cores, memoryGiB, system, node, go, fsyncMs } = machine;
  return [
    `Run of ${date.slice(0, 16).replace('T', ' ')} UTC by \`${command}\`.`,
    `${cores} cores of ${cpu}, ${memoryGiB} GiB, ${system}; Node ${node}, ${go}.`,
    `A block of 4 KiB is written and synced in ${shown(fsyncMs)} ms (median).`,
  ].join('\n');
}

/** Every row of a run, in Markdown. */
export function detailsOf({ rows, discovery = [] }: Results): string {
  return [
    'CPU is the processor time for one operation, and peak the most memory: of the leader, then of',
    'each follower.',
    '',
    ...rows.flatMap(rowTable),
    ...discoveryTable(discovery),
  ].join('\n');
}
