import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import { shown } from './report.ts';
import { medianOf, type Results, type RowResult } from './results.ts';

/** What is used of the element that Plot draws; the types of a browser are not loaded here. */
interface Drawn {
  setAttribute(name: string, value: string): void;
  readonly outerHTML: string;
}

// All lengths are pixels.
const PANEL_WIDTH = 450;
const LABEL_WIDTH = 165;
const LONGEST_BAR = 140;
const BAR_HEIGHT = 15;
const ROW_HEIGHT = 44;
const MARGIN = 20;
const TOP = 58;
const FOOT = 30;
const OURS = '#2f81f7';
const THEIRS = '#8b949e';
/** It has a background of its own, because a page may be dark while the system is light. */
const STYLE = `<style>
  svg { background: #ffffff; color: #1f2328; }
  @media (prefers-color-scheme: dark) { svg { background: #0d1117; color: #e6edf3; } }
</style>`;
const PANELS = [
  { against: 'etcd', title: 'A replica beside etcd' },
  { against: 'Go', title: 'A node beside hashicorp/raft in Go' },
];

function text(content: string, x: number, y: number, options: Plot.TextOptions = {}): Plot.Markish {
  return Plot.text([[x, y]], { text: () => content, textAnchor: 'start', ...options });
}

/** The name of a row, and its two bars. The longer one has the same length in all rows. */
function marksOf({ row, samples }: RowResult, left: number, middle: number): Plot.Markish[] {
  const rates = samples.map((rounds) => medianOf(rounds, 'value'));
  const x1 = left + LABEL_WIDTH;
  const bars = rates.flatMap((rate, side) => {
    const isOurs = side === 0;
    const x2 = x1 + (LONGEST_BAR * rate) / Math.max(...rates);
    const y1 = isOurs ? middle - BAR_HEIGHT - 1 : middle + 1;
    const box = { x1, x2, y1, y2: y1 + BAR_HEIGHT };
    const label = `${shown(rate)} ${isOurs ? 'quorate' : row.pair[1].name}`;
    return [
      Plot.rect([box], { x1: 'x1', x2: 'x2', y1: 'y1', y2: 'y2', fill: isOurs ? OURS : THEIRS }),
      text(label, x2 + 5, y1 + BAR_HEIGHT / 2, { fontSize: 12, fontWeight: isOurs ? 700 : 400 }),
    ];
  });
  return [text(row.name, left, middle, { fontSize: 13 }), ...bars];
}

/** The speeds of a run beside those of etcd and of Go, as SVG. */
export function pictureOf({ rows, machine }: Results): string {
  const panels = PANELS.map(({ against, title }) => ({
    title,
    loads: rows.filter(({ row }) => row.kind === 'load' && row.pair[1].name === against),
  }));
  const width = PANEL_WIDTH * panels.length + MARGIN;
  const height = TOP + ROW_HEIGHT * Math.max(...panels.map(({ loads }) => loads.length)) + FOOT;
  const marks = panels.flatMap(({ title, loads }, column) => {
    const left = MARGIN + column * PANEL_WIDTH;
    return [
      text(title, left, MARGIN + 8, { fontSize: 17, fontWeight: 700 }),
      ...loads.flatMap((result, at) => marksOf(result, left, TOP + (at + 0.5) * ROW_HEIGHT - 8)),
    ];
  });
  const foot =
    'Operations a second: longer is better, and each pair has its own scale. ' +
    `Three servers on ${machine.cores} cores, every write synced, Node ${machine.node}.`;
  const drawn: Drawn = Plot.plot({
    document: parseHTML('<!doctype html><html><body></body></html>').document,
    width,
    height,
    x: { type: 'identity', axis: null },
    y: { type: 'identity', axis: null },
    marks: [...marks, text(foot, MARGIN, height - MARGIN, { fontSize: 12 })],
  });
  drawn.setAttribute('xmlns', 'http://www.w3.org/2000/svg');
  return `${drawn.outerHTML.replace('<style>', `${STYLE}<style>`)}\n`;
}
