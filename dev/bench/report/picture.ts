import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import { NO_RAFT } from '../plan/contenders.ts';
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
const BAR_STEP = BAR_HEIGHT + 2;
const ROW_GAP = 12;
const MARGIN = 20;
const TOP = 52;
const FOOT = 48;
/** How the bars of ours, of theirs and of the limit look. */
const LOOKS = [{ fill: '#2f81f7' }, { fill: '#8b949e' }, { fill: 'none', stroke: '#8b949e' }];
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

function ratesOf({ samples, limit }: RowResult): number[] {
  const all = limit === undefined ? samples : [...samples, limit];
  return all.map((rounds) => medianOf(rounds, 'value'));
}

function heightOf(loads: readonly RowResult[]): number {
  return loads.reduce((sum, load) => sum + ratesOf(load).length * BAR_STEP + ROW_GAP, 0);
}

/** The name of a row, and its bars. The longest one has the same length in all rows. */
function marksOf(result: RowResult, left: number, top: number): Plot.Markish[] {
  const rates = ratesOf(result);
  const names = ['quorate', result.row.pair[1].name, NO_RAFT];
  const x1 = left + LABEL_WIDTH;
  const bars = rates.flatMap((rate, side) => {
    const x2 = x1 + (LONGEST_BAR * rate) / Math.max(...rates);
    const y1 = top + side * BAR_STEP;
    const box = { x1, x2, y1, y2: y1 + BAR_HEIGHT };
    const font = { fontSize: 12, fontWeight: side === 0 ? 700 : 400 };
    return [
      Plot.rect([box], { x1: 'x1', x2: 'x2', y1: 'y1', y2: 'y2', ...LOOKS[side] }),
      text(`${shown(rate)} ${names[side]}`, x2 + 5, y1 + BAR_HEIGHT / 2, font),
    ];
  });
  const middle = top + (rates.length * BAR_STEP) / 2;
  return [text(result.row.name, left, middle, { fontSize: 13 }), ...bars];
}

/** The speeds of a run beside those of etcd, of Go and of no Raft, as SVG. */
export function pictureOf({ rows, machine }: Results): string {
  const panels = PANELS.map(({ against, title }) => ({
    title,
    loads: rows.filter(({ row }) => row.kind === 'load' && row.pair[1].name === against),
  }));
  const width = PANEL_WIDTH * panels.length + MARGIN;
  const height = TOP + Math.max(...panels.map(({ loads }) => heightOf(loads))) + FOOT;
  const marks = panels.flatMap(({ title, loads }, column) => {
    const left = MARGIN + column * PANEL_WIDTH;
    return [
      text(title, left, MARGIN + 8, { fontSize: 17, fontWeight: 700 }),
      ...loads.flatMap((result, at) => marksOf(result, left, TOP + heightOf(loads.slice(0, at)))),
    ];
  });
  const foot =
    'Operations a second: longer is better, and each row has its own scale. ' +
    `Three servers on ${machine.cores} cores, every write synced, Node ${machine.node}.`;
  const limit = `${NO_RAFT}: Node.js that only sends the bytes and writes them to disk, which is the limit for quorate.`;
  const feet = rows.some((result) => result.limit !== undefined) ? [foot, limit] : [foot];
  const font = { fontSize: 12, lineHeight: 1.4 };
  const drawn: Drawn = Plot.plot({
    document: parseHTML('<!doctype html><html><body></body></html>').document,
    width,
    height,
    x: { type: 'identity', axis: null },
    y: { type: 'identity', axis: null },
    marks: [...marks, text(feet.join('\n'), MARGIN, height - FOOT / 2, font)],
  });
  drawn.setAttribute('xmlns', 'http://www.w3.org/2000/svg');
  return `${drawn.outerHTML.replace('<style>', `${STYLE}<style>`)}\n`;
}
