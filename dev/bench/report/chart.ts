import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import type { Series } from '../measure/trial.ts';
import { contenders } from '../plan/contenders.ts';
import { FLUSH_MS } from '../plan/rows.ts';
import { median } from '../statistics.ts';
import { formatNumber } from './markdown.ts';
import {
  comparedSeries,
  fasterConfigurations,
  hasDelayRows,
  isComparable,
  isThroughput,
  medianOf,
  type Results,
  type RowResult,
} from './results.ts';

/** The subset of Plot's SVG element that is used here. */
interface PlotElement {
  setAttribute(name: string, value: string): void;
  readonly outerHTML: string;
}

// All lengths are pixels.
const PANEL_WIDTH = 470;
const LABEL_WIDTH = 140;
const MAX_BAR_WIDTH = 165;
const BAR_HEIGHT = 15;
const BAR_STEP = BAR_HEIGHT + 2;
const ROW_GAP = 12;
const MARGIN = 20;
const TITLE_HEIGHT = 36;
const FOOTER_HEIGHT = 104;
/** The systems in the order of their bars, which puts each store next to its Go counterpart. */
const COLORS = new Map<string, string>([
  [contenders.lmdb.name, '#79b8ff'],
  [contenders.bolt.name, '#afb8c1'],
  [contenders.node.name, '#2f81f7'],
  [contenders.go.name, '#6e7781'],
]);
/** The chart sets its own background, because the web page's theme may differ from the system's. */
const STYLE = `<style>
  svg { background: #ffffff; color: #1f2328; }
  @media (prefers-color-scheme: dark) { svg { background: #0d1117; color: #e6edf3; } }
</style>`;
/** Each panel that has results goes in the shorter of the two columns. */
const PANELS = [
  { title: 'Median write latency with delays (lower is better)', ids: /^delay\// },
  { title: 'Writes per second on loopback (higher is better)', ids: /^write\// },
  { title: 'Reads per second on loopback (higher is better)', ids: /^read\// },
  { title: 'Failover time (lower is better)', ids: /^recovery\/kill$/ },
  { title: 'Latency during snapshots (lower is better)', ids: /^service\// },
];

function text(content: string, x: number, y: number, options: Plot.TextOptions = {}): Plot.Markish {
  return Plot.text([[x, y]], { text: () => content, textAnchor: 'start', ...options });
}

function barsOf(row: RowResult): Series[] {
  const all = [...comparedSeries(row), ...fasterConfigurations(row)];
  return [...COLORS.keys()].flatMap((name) =>
    all.filter(({ contender }) => contender.name === name),
  );
}

function captionOf(row: RowResult): string {
  const name = row.name.replaceAll('`', '').replaceAll(', ', ',\n');
  if (row.kind !== 'delay') return name;
  const limitMs = median(barsOf(row).map((series) => medianOf(series, 'limitMs')));
  return `${name}\n(limit: ${formatNumber(limitMs, 2)} ms)`;
}

/** A row's name and bars. The longest bar has the same length in every row. */
function drawRow(row: RowResult, left: number, top: number): Plot.Markish[] {
  const bars = barsOf(row).map((series) => ({
    fill: COLORS.get(series.contender.name) ?? 'none',
    label: series.contender.name,
    value: medianOf(series),
  }));
  const highest = Math.max(...bars.map(({ value }) => value));
  const unit = isThroughput(row) ? '' : ' ms';
  const x1 = left + LABEL_WIDTH;
  const marks = bars.flatMap(({ label, fill, value }, position) => {
    const x2 = x1 + (MAX_BAR_WIDTH * value) / highest;
    const y1 = top + position * BAR_STEP;
    const box = { x1, x2, y1, y2: y1 + BAR_HEIGHT };
    return [
      Plot.rect([box], { x1: 'x1', x2: 'x2', y1: 'y1', y2: 'y2', fill }),
      text(`${formatNumber(value)}${unit}  ${label}`, x2 + 5, y1 + BAR_HEIGHT / 2, {
        fontSize: 12,
      }),
    ];
  });
  const middle = top + (bars.length * BAR_STEP) / 2;
  return [
    text(captionOf(row), left, middle, {
      fontSize: 13,
      lineWidth: 9.5,
    }),
    ...marks,
  ];
}

/** Draws each store against the faster configuration of its Go counterpart, as SVG. */
export function renderChart({ rows, machine }: Results): string {
  const marks: Plot.Markish[] = [];
  const first = { left: MARGIN, top: 0 };
  const second = { left: MARGIN + PANEL_WIDTH, top: 0 };
  for (const { title, ids } of PANELS) {
    const shown = rows.filter((row) => ids.test(row.id) && isComparable(row));
    if (shown.length === 0) continue;
    const column = first.top <= second.top ? first : second;
    marks.push(
      text(title, column.left, column.top + MARGIN + 8, { fontSize: 15, fontWeight: 700 }),
    );
    column.top += MARGIN + TITLE_HEIGHT;
    for (const row of shown) {
      marks.push(...drawRow(row, column.left, column.top));
      column.top += barsOf(row).length * BAR_STEP + ROW_GAP;
    }
  }
  const height = Math.max(first.top, second.top) + FOOTER_HEIGHT;
  const width = second.left + PANEL_WIDTH;
  const footer = [
    `Each row has its own scale. Three servers on ${machine.cores} cores, every write synced, Node ${machine.node}.`,
    hasDelayRows(rows)
      ? `The first panel emulates a network and a ${FLUSH_MS} ms disk flush; its limit is one round trip plus one sync. The other panels use loopback.`
      : 'All figures are from loopback, with no added network or disk delay.',
    'Go is hashicorp/raft, with the fastest of the settings tried. On loopback, where Go is tuned, so is quorate.',
    'Reads are not like for like: Go also counts replies to requests sent before the read, which is a weaker guarantee.',
    'quorate detects a crashed leader from its closed connections. In a network partition, both wait for the timeout.',
  ];
  const font = { fontSize: 12, lineHeight: 1.4 };
  const drawn: PlotElement = Plot.plot({
    document: parseHTML('<!doctype html><html><body></body></html>').document,
    width,
    height,
    x: { type: 'identity', axis: null },
    y: { type: 'identity', axis: null },
    marks: [...marks, text(footer.join('\n'), MARGIN, height - FOOTER_HEIGHT / 2, font)],
  });
  drawn.setAttribute('xmlns', 'http://www.w3.org/2000/svg');
  return `${drawn.outerHTML.replace('<style>', `${STYLE}<style>`)}\n`;
}
