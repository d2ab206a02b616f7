import { describe, expect, it } from 'vitest';
import { clusterFixture } from '../../../dev/documentation/status-fixtures.ts';
import { diagnoseCluster } from '../../admin/diagnosis/diagnose.ts';
import { History } from './history.ts';
import { MAX_SAMPLES } from './view.ts';

describe('History', () => {
  const empty = diagnoseCluster(clusterFixture({}, []));

  it('keeps only the newest samples and returns those after a given serial', () => {
    const history = new History();
    for (let i = 0; i < MAX_SAMPLES + 5; i += 1) history.add(empty);
    expect(history.after(0)).toHaveLength(MAX_SAMPLES);
    expect(history.after(MAX_SAMPLES + 4).map(({ serial }) => serial)).toEqual([MAX_SAMPLES + 5]);
  });

  it('computes a write rate only between known, increasing commit indexes', () => {
    const history = new History();
    for (const [i, commitIndex] of [100, 160, 150, 0, 900].entries()) {
      history.add({ ...empty, timeMs: 2000 * i, commitIndex });
    }
    const rates = history.after(0).map(({ writesPerSecond }) => writesPerSecond);
    expect(rates).toEqual([null, 30, null, null, null]);
  });

  it('records a commit latency only if entries were committed since the last sample', () => {
    const history = new History();
    for (const [i, commitIndex] of [100, 160, 160, 160, 161].entries()) {
      history.add({ ...empty, timeMs: 1000 * i, commitIndex, commitLatencyMs: 7 });
    }
    const latencies = history.after(0).map(({ commitLatencyMs }) => commitLatencyMs);
    expect(latencies).toEqual([null, 7, null, null, 7]);
  });
});
