import { expect, it } from 'vitest';
import { readText } from '../../lint/source-tree.ts';
import { RESULTS_FILE } from '../plan/plan.ts';
import { renderChart } from './chart.ts';

/** The width of a page's content on a phone that is 375 px wide. */
const PHONE_WIDTH = 311;

it('keeps its text at 10 px or more when it is scaled to a phone', () => {
  const svg = renderChart(JSON.parse(readText(RESULTS_FILE)));
  const width = Number(/viewBox="0 0 (\d+)/.exec(svg)?.[1]);
  const sizes = [...svg.matchAll(/<g [^>]*font-size="(\d+)"/g)].map(([, size]) => Number(size));
  expect(sizes.length).toBeGreaterThan(0);
  expect((Math.min(...sizes) * PHONE_WIDTH) / width).toBeGreaterThanOrEqual(10);
});
