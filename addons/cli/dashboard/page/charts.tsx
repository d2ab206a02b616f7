import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import UPlot from 'uplot';
import { humanizeCount } from '../../../../internal/text.ts';
import type { Sample } from '../view.ts';
import { colorOf, formatTime, periodOf } from './shown.ts';

/** The minimum y-axis range, so noise near zero does not look like a spike. */
const MIN_Y_RANGE = 10;
const COMPACT = new Intl.NumberFormat('en-US', { notation: 'compact' });

interface Line {
  readonly name: string;
  readonly color: string;
  readonly read: (sample: Sample) => number | null;
}

interface Props {
  readonly title: string;
  readonly samples: readonly Sample[];
  readonly lines: readonly Line[];
  readonly show: (value: number) => string;
}

function formatMs(valueMs: number): string {
  return `${valueMs < 10 ? valueMs.toFixed(1) : humanizeCount(valueMs)} ms`;
}

/** Returns the positions of the values between two gaps, which a line cannot show. */
function lonePoints({ data }: UPlot, series: number): number[] {
  const values = Array.from(data[series] ?? []);
  const has = (at: number): boolean => typeof values[at] === 'number';
  return [...values.keys()].filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}

function optionsFor(lines: readonly Line[], box: HTMLElement): UPlot.Options {
  // Read on every draw, so the chart follows switches between light and dark mode.
  const color = (name: string) => () => getComputedStyle(box).getPropertyValue(name);
  const { fontSize, fontFamily } = getComputedStyle(box);
  // uPlot scales only whole font sizes by the pixel ratio.
  const em = Math.round(Number.parseFloat(fontSize));
  const axis = { stroke: color('--soft'), font: `${em}px ${fontFamily}`, ticks: { show: false } };
  return {
    width: box.clientWidth,
    height: box.clientHeight,
    ms: 1,
    padding: [em, 2.5 * em, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: { y: { range: (_, __, max) => [0, Math.max(MIN_Y_RANGE, 1.1 * max)] } },
    axes: [
      {
        ...axis,
        size: 2 * em,
        space: 7 * em,
        grid: { show: false },
        values: (_, times) => times.map(formatTime),
      },
      {
        ...axis,
        size: 3.3 * em,
        space: 2 * em,
        grid: { stroke: color('--edge'), width: 1 },
        values: (_, values) => values.map((value) => COMPACT.format(value)),
      },
    ],
    series: [
      {},
      ...lines.map((line) => ({
        stroke: color(line.color),
        width: 2,
        points: { show: false, filter: lonePoints, size: 4, fill: color(line.color) },
      })),
    ],
  };
}

function Chart({ title, samples, lines, show }: Props): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  // Recreate the plot on every render: lines, size and font may all have changed.
  useEffect(() => {
    if (box.current === null) return;
    const times = samples.map(({ timeMs }) => timeMs);
    const options = optionsFor(lines, box.current);
    const scales = { ...options.scales, x: { range: periodOf(samples) } };
    const values = lines.map(({ read }) => samples.map(read));
    const plot = new UPlot({ ...options, scales }, [times, ...values], box.current);
    return () => plot.destroy();
  });
  const newest = samples.at(-1);
  return (
    <section class="chart">
      <h2>{title}</h2>
      <p>
        {lines.map(({ name, color, read }) => {
          const value = newest === undefined ? null : read(newest);
          return (
            <span key={name}>
              {name !== '' && <i style={{ background: `var(${color})` }} />}
              {name} <b>{value === null ? '–' : show(value)}</b>
            </span>
          );
        })}
      </p>
      <div class="plot" ref={box} />
    </section>
  );
}

/** Time series charts for the cluster and each server. */
export function Charts(props: Pick<Props, 'samples'> & { ids: readonly string[] }): JSX.Element {
  const { samples, ids } = props;
  const ofCluster = (field: 'writesPerSecond' | 'commitLatencyMs'): Line[] => [
    { name: '', color: '--soft', read: (sample) => sample[field] },
  ];
  const ofServers = (field: 'lag' | 'eventLoopDelayMs'): Line[] =>
    ids.map((id) => ({
      name: id,
      color: colorOf(ids, id),
      read: ({ servers }) => servers.find((server) => server.id === id)?.[field] ?? null,
    }));
  const charts = [
    {
      title: 'Writes per second (log entries)',
      lines: ofCluster('writesPerSecond'),
      show: humanizeCount,
    },
    { title: 'Commit latency', lines: ofCluster('commitLatencyMs'), show: formatMs },
    { title: 'Lag: entries not yet applied', lines: ofServers('lag'), show: humanizeCount },
    { title: 'Event-loop delay', lines: ofServers('eventLoopDelayMs'), show: formatMs },
  ];
  return (
    <div class="charts">
      {charts.map((chart) => (
        <Chart key={chart.title} samples={samples} {...chart} />
      ))}
    </div>
  );
}
