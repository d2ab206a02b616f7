import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ROOT } from '../../root.ts';
import type { Contender } from '../plan/contenders.ts';
import { defaultRows } from '../plan/rows.ts';
import { renderChart } from './chart.ts';
import { replaceSection } from './publish.ts';
import { formatTables } from './report.ts';
import { type Results, serialize } from './results.ts';
import { formatReadmeSummary, formatSummary, formatTuningEffects } from './summary.ts';
import { formatTargets } from './targets.ts';

/** quorate wins by a factor of two, except with 64 KiB, where default Go on raft-wal does. */
function costOf(id: string, contender: Contender, isOurs: boolean): number {
  if (isOurs) return contender.isReference ? 4 : 1;
  if (id !== 'write/64k' || contender.kind !== 'go') return 2;
  return contender.store === 'wal' && !contender.hasLargeBatches ? 0.5 : 2;
}

const run: Results = {
  date: '2026-01-01T10:20:30Z',
  command: 'made up',
  machine: {
    cpu: 'a processor',
    cores: 2,
    memoryGiB: 8,
    system: 'linux 6',
    node: 'v24.1.0',
    go: 'go1.26',
    fsyncMs: 0.3,
  },
  etcd: '3.7.0',
  rows: defaultRows(1).map((row) => {
    const series = (isOurs: boolean) => (contender: Contender) => {
      const cost = costOf(row.id, contender, isOurs);
      const value = row.kind === 'load' ? 2000 / cost : 400 * cost;
      const latencies = { p50Ms: cost, p99Ms: 4 * cost, p999Ms: 800 * cost, snapshotMs: cost };
      const usage = { heapMB: 80 * cost, peakMB: cost, cpuMicroseconds: [10, 5, 5] };
      const sample = { value, ...latencies, ...usage, failedWrites: 0, snapshots: 3 };
      const samples = [sample, sample, { ...sample, value: 2 * value }];
      const failures = row.id === 'write/1' ? ['leadership lost', 'leadership lost'] : [];
      return { contender, samples, failures, elections: contender.isReference ? 1 : 0 };
    };
    const { id, name, kind, hasLargeHeap = false } = row;
    const sides = { ours: row.ours.map(series(true)), baselines: row.baselines.map(series(false)) };
    return { id, name, kind, hasLargeHeap, ...sides };
  }),
};

it('saves a run with one line per row', () => {
  expect(JSON.parse(serialize(run))).toEqual(run);
  expect(serialize(run).trim().split('\n')).toHaveLength(run.rows.length + 2);
});

const unwrap = (text: string) => text.replace(/\n */g, ' ');

describe('result tables', () => {
  const tables = formatTables(run);

  it('compares with the fastest Go configuration, and sums the CPU time', () => {
    expect(tables).toContain(
      '64 KiB | quorate, LMDB | large batches | 2,000 (2,000–4,000) | **0.5** (0.25–1) | 20 | 4 |',
    );
    expect(tables).toContain('| Go, raft-wal | defaults | 4,000 (4,000–8,000) | baseline |');
  });

  it('shows a ratio above 1 when quorate takes less time', () => {
    expect(tables).toContain('| quorate, LMDB | defaults | 400 (400–800) | **2** (1–4) |');
  });

  it('shows elections but no ratio for the untuned reference', () => {
    expect(tables).toContain('| quorate, WAL | defaults | 500 (500–1,000) |  | 20 | 16 | 1 |');
  });

  it('lists failed rounds and the environment', () => {
    expect(tables).toContain(
      '| 1 writer, 256 B | quorate, LMDB (defaults) | 2 | leadership lost |',
    );
    expect(tables).toMatch(/Node v24\.1\.0, go1\.26, etcd 3\.7\.0.*takes 0\.3 ms/s);
  });

  it('reports a contender without samples instead of a number', () => {
    const rows = run.rows.map((row) => ({
      ...row,
      ours: row.ours.map((series) => ({ ...series, samples: [] })),
    }));
    expect(formatTables({ ...run, rows })).toContain('| no result |');
    expect(formatTables({ ...run, rows })).not.toContain('NaN');
  });

  it('marks missed targets', () => {
    const targets = formatTargets(run.rows);
    expect(targets).toContain('| **2** (1–4) | ≥ 1.5 |');
    expect(targets).toContain('| Go, BoltDB | **2** (1–4) | ≥ 2.5, **missed** |');
    expect(targets).toContain('| 80 | ≤ 100 |');
    expect(targets).toContain('| `heap/4k`, elections | quorate |  | 1 | 0, **missed** |');
    expect(targets).not.toContain('no result');
  });
});

describe('summaries', () => {
  it('names exactly the workloads in which Go is faster', () => {
    const lost = 'in these workloads: 16 writers, 64 KiB (2×).';
    expect(unwrap(formatSummary(run.rows))).toContain(`than quorate with LMDB ${lost}`);
    expect(unwrap(formatReadmeSummary(run.rows))).toContain(`Go is faster ${lost}`);
    expect(formatSummary(run.rows.filter(({ id }) => id !== 'write/64k'))).not.toContain('Go is');
  });

  it('reports the effect of tuning', () => {
    expect(formatTuningEffects(run.rows).match(/4× the default/g)).toHaveLength(3);
  });
});

describe('result chart', () => {
  it('draws proportional bars for LMDB and the faster configuration of each Go store', () => {
    const widths = [...renderChart(run).matchAll(/<rect [^>]*width="([\d.]+)"/g)];
    expect(widths.map(([, width]) => Number(width))).toEqual(
      [...Array(4).fill([190, 95, 95]), [95, 47.5, 190], [95, 190], [95, 190]].flat(),
    );
  });
});

describe('replaceSection', () => {
  it.each([
    ['README.md', 'chart'],
    ['docs/reference/benchmarks.md', 'chart'],
    ['docs/reference/benchmarks.md', 'tables'],
    ['docs/reference/benchmarks.md', 'tuning'],
    ['docs/maintainers/performance.md', 'targets'],
  ] as const)('updates %s by replacing its %s section', async (file, part) => {
    const page = await readFile(join(ROOT, file), 'utf8');
    const once = replaceSection(page, part, 'the new text');
    expect(once).toContain('the new text');
    expect(replaceSection(replaceSection(page, part, 'another'), part, 'the new text')).toBe(once);
  });

  it('rejects a document without markers', () => {
    expect(() => replaceSection('no marks', 'tables', '')).toThrow('expected <!-- tables');
  });
});
