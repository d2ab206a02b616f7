import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import { contenders } from '../plan/contenders.ts';
import { FLUSH_MS } from '../plan/rows.ts';
import { formatValue } from './report.ts';
import { isThroughput, medianOf, type Results, valuesOf } from './results.ts';
import { type Comparison, compare, formatVerdict } from './summary.ts';

/** The subset of Plot's SVG element that is used here. */
interface PlotElement {
  setAttribute(name: string, value: string): void;
  readonly outerHTML: string;
}

// All lengths are pixels. One narrow column stays legible when a phone scales it down.
const WIDTH = 400;
const MARGIN = 10;
const BAR_LEFT = 68;
const MAX_BAR_WIDTH = 130;
const BAR_HEIGHT = 16;
const LINE_HEIGHT = 20;
/** The space for a comparison's title and details, above its bars. */
const TITLE_HEIGHT = 56;
const ROW_HEIGHT = 126;
const HEADER_HEIGHT = 70;
const FOOTER_HEIGHT = 110;
/** The chart sets its own background, because the web page's theme may differ from the system's. */
const STYLE = `<style>
  svg { background: #ffffff; color: #1f2328; }
  @media (prefers-color-scheme: dark) { svg { background: #0d1117; color: #e6edf3; } }
</style>`;
const ROWS = [
  {
    id: /^delay\/lan-1$/,
    title: 'Median write latency with delays',
    detail: `One writer, with an emulated 2 ms round trip\nand a ${FLUSH_MS} ms disk flush`,
  },
  {
    id: /^snapshot\/degraded$/,
    title: 'p99 write latency during a snapshot',
    detail: '400 MB to an emulated 125 MB/s disk, one follower\ndown; quorate uses a worker thread',
  },
  {
    id: /^recovery\/kill$/,
    title: 'Failover after a process crash',
    detail: 'After a partition or a power failure,\nboth wait for a timeout instead',
  },
  {
    id: /^write\/1$/,
    title: 'Writes per second, one writer',
    detail: 'Loopback, 256-byte commands',
  },
  {
    id: /^write\/1024$/,
    title: 'Writes per second, 1,024 writers',
    detail: 'Loopback, 256-byte commands, large batches',
  },
];

function text(content: string, x: number, y: number, options: Plot.TextOptions = {}): Plot.Markish {
  return Plot.text([[x, y]], {
    text: () => content,
    textAnchor: 'start',
    fontSize: 13,
    ...options,
  });
}

/** Two bars with their ranges, above the verdict. The highest round sets the scale. */
function drawBars(comparison: Comparison, top: number): Plot.Markish[] {
  const { row, ours, baseline } = comparison;
  const highest = Math.max(...valuesOf(ours, 'value'), ...valuesOf(baseline, 'value'));
  const xOf = (value: number): number => BAR_LEFT + (MAX_BAR_WIDTH * value) / highest;
  const [unit, better] = isThroughput(row) ? ['', 'Higher'] : [' ms', 'Lower'];
  const bars = [
    { name: 'quorate', series: ours, fill: '#54a3ff' },
    { name: 'Go', series: baseline, fill: '#98a2ad' },
  ].flatMap(({ name, series, fill }, position) => {
    const y = top + position * LINE_HEIGHT;
    const rounds = valuesOf(series, 'value').map(xOf);
    const [low, high] = [Math.min(...rounds), Math.max(...rounds)];
    const box = {
      x1: BAR_LEFT,
      x2: xOf(medianOf(series)),
      y1: y - BAR_HEIGHT / 2,
      y2: y + BAR_HEIGHT / 2,
    };
    return [
      text(name, BAR_LEFT - 8, y, { textAnchor: 'end' }),
      Plot.rect([box], { x1: 'x1', x2: 'x2', y1: 'y1', y2: 'y2', fill }),
      Plot.ruleY([y], { x1: low, x2: high }),
      Plot.ruleX([low, high], { y1: y - 4, y2: y + 4 }),
      text(formatValue(series, 'value', unit), high + 8, y),
    ];
  });
  const verdict = `${better} is better: ${formatVerdict(comparison)}`;
  return [...bars, text(verdict, BAR_LEFT, top + 2 * LINE_HEIGHT, { fillOpacity: 0.75 })];
}

/** Draws five comparisons of LMDB with the fastest configuration of BoltDB, as SVG. */
export function renderChart({ rows, machine }: Results): string {
  const marks = ROWS.flatMap(({ id, title, detail }, position) => {
    const [comparison] = compare(rows, id, contenders.lmdb.store, contenders.bolt.name);
    if (comparison === undefined) throw new Error(`no results for "${title}"`);
    const top = HEADER_HEIGHT + position * ROW_HEIGHT;
    return [
      text(title, MARGIN, top, { fontSize: 14, fontWeight: 700 }),
      text(detail, MARGIN, top + 12, { lineAnchor: 'top', lineHeight: 1.3, fillOpacity: 0.75 }),
      ...drawBars(comparison, top + TITLE_HEIGHT),
    ];
  });
  const height = HEADER_HEIGHT + ROWS.length * ROW_HEIGHT + FOOTER_HEIGHT;
  const heading = 'quorate with LMDB, and\nhashicorp/raft (Go) with BoltDB';
  const footer = [
    'Bars show the median round, and lines span the lowest',
    'and the highest. Each comparison has its own scale.',
    `Three servers share ${machine.cores} cores, and sync every write.`,
    `Node ${machine.node}. Both sides use default Raft settings`,
    'for snapshots and failover. Elsewhere, Go uses the',
    'fastest settings tried.',
  ].join('\n');
  const drawn: PlotElement = Plot.plot({
    document: parseHTML('<!doctype html><html><body></body></html>').document,
    width: WIDTH,
    height,
    x: { type: 'identity', axis: null },
    y: { type: 'identity', axis: null },
    marks: [
      text(heading, MARGIN, 28, { fontSize: 16, fontWeight: 700, lineHeight: 1.2 }),
      ...marks,
      text(footer, MARGIN, height - FOOTER_HEIGHT - 6, {
        lineAnchor: 'top',
        lineHeight: 1.4,
      }),
    ],
  });
  drawn.setAttribute('xmlns', 'http://www.w3.org/2000/svg');
  return `${drawn.outerHTML.replace('<style>', `${STYLE}<style>`)}\n`;
}
