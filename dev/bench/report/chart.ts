import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import type { Series } from '../measure/trial.ts';
import { contenders } from '../plan/contenders.ts';
import { formatNumber } from './markdown.ts';
import {
  comparedSeries,
  fasterConfigurations,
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
const LABEL_WIDTH = 100;
const MAX_BAR_WIDTH = 190;
const BAR_HEIGHT = 15;
const BAR_STEP = BAR_HEIGHT + 2;
const ROW_GAP = 12;
const MARGIN = 20;
const TITLE_HEIGHT = 36;
const FOOTER_HEIGHT = 66;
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
const COLUMNS = [
  [{ title: 'Writes per second (higher is better)', ids: /^write\// }],
  [
    { title: 'Linearizable reads per second (higher is better)', ids: /^read\// },
    { title: 'Failover time (lower is better)', ids: /^recovery\/kill$/ },
    { title: 'Latency during snapshots (lower is better)', ids: /^service\// },
  ],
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
    text(row.name.replaceAll('`', '').replace(', ', ',\n'), left, middle, {
      fontSize: 13,
      lineWidth: 7,
    }),
    ...marks,
  ];
}

/** Draws each store against the faster configuration of its Go counterpart, as SVG. */
export function renderChart({ rows, machine }: Results): string {
  const marks: Plot.Markish[] = [];
  let height = 0;
  for (const [column, panels] of COLUMNS.entries()) {
    const left = MARGIN + column * PANEL_WIDTH;
    let top = 0;
    for (const { title, ids } of panels) {
      marks.push(text(title, left, top + MARGIN + 8, { fontSize: 17, fontWeight: 700 }));
      top += MARGIN + TITLE_HEIGHT;
      for (const row of rows.filter(({ id }) => ids.test(id))) {
        marks.push(...drawRow(row, left, top));
        top += barsOf(row).length * BAR_STEP + ROW_GAP;
      }
    }
    height = Math.max(height, top + FOOTER_HEIGHT);
  }
  const width = PANEL_WIDTH * COLUMNS.length + MARGIN;
  const footer = [
    `Each row has its own scale. Three servers on ${machine.cores} cores, every write synced, Node ${machine.node}.`,
    'Go is hashicorp/raft, with default or tuned settings, whichever is faster. Where Go is tuned, so is quorate.',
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
