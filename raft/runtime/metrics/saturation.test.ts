import { describe, expect, it } from 'vitest';
import { Saturation } from './saturation.ts';

/** Runs a script of "sleep", "work" and elapsed milliseconds, and returns the reported values. */
function reportsOf(intervalMs: number, ...steps: ('sleep' | 'work' | number)[]): number[] {
  let nowMs = 1000;
  const reports: number[] = [];
  const loop = new Saturation(
    intervalMs,
    () => nowMs,
    (share) => reports.push(share),
  );
  for (const step of steps) {
    if (step === 'sleep') loop.sleeping();
    else if (step === 'work') loop.working();
    else nowMs += step;
  }
  return reports;
}

describe('saturation', () => {
  // Go: TestSaturationMetric
  it('reports the fraction of time spent working, to two decimals', () => {
    expect(reportsOf(100, 'sleep', 50, 'work', 75, 'sleep')).toEqual([0.6]);
    expect(reportsOf(100, 'sleep', 90, 'work', 10, 'sleep')).toEqual([0.1]);
    expect(reportsOf(100, 'sleep', 100, 'work')).toEqual([0]);
    expect(reportsOf(100, 'sleep', 200, 'work', 100, 'sleep')).toEqual([0, 1]);
    expect(reportsOf(300, 'sleep', 200, 'work', 100, 'sleep')).toEqual([0.33]);
  });

  // Go: TestSaturationMetric
  it('resets after each report', () => {
    const first = ['sleep', 50, 'work', 75, 'sleep'] as const;
    const second = [90, 'work', 10, 'sleep'] as const;
    const third = [100, 'work'] as const;
    expect(reportsOf(100, ...first, ...second, ...third)).toEqual([0.6, 0.1, 0]);
  });

  // Go: TestSaturationMetric_IncorrectUsage
  it('excludes the time between consecutive sleeping() calls', () => {
    const steps = ['sleep', 10, 'work', 10, 'sleep', 10, 'sleep', 10, 'work', 10, 'sleep'] as const;
    expect(reportsOf(50, ...steps)).toEqual([0.5]);
  });

  // Go: TestSaturationMetric_IncorrectUsage
  it('excludes the time between consecutive working() calls', () => {
    expect(reportsOf(30, 'sleep', 10, 'work', 10, 'work', 10, 'sleep')).toEqual([0.5]);
  });

  // Go: TestSaturationMetric_IncorrectUsage
  it('excludes the time before the first call', () => {
    expect(reportsOf(10, 'work', 'sleep', 5, 'work', 5, 'sleep')).toEqual([0.5]);
    expect(reportsOf(10, 10, 'work', 'sleep', 5, 'work', 5, 'sleep')).toEqual([0, 0.5]);
  });

  it('reports at most once per interval, and only on a state change', () => {
    expect(reportsOf(1000, 'sleep', 400, 'work', 500, 'sleep')).toEqual([]);
    expect(reportsOf(1000, 'sleep', 400, 'work', 500, 'sleep', 99, 'work')).toEqual([]);
    expect(reportsOf(1000, 'sleep', 400, 'work', 500, 'sleep', 100, 'work', 1, 'sleep')).toEqual([
      0.5,
    ]);
    expect(reportsOf(1000, 'sleep', 9000)).toEqual([]);
  });
});
