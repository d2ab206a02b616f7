import { describe, expect, it } from 'vitest';
import type { Sample } from '../measure/round.ts';
import type { Series } from '../measure/trial.ts';
import type { Contender } from '../plan/contenders.ts';
import { defaultRows, isEmulated } from '../plan/rows.ts';
import { renderChart } from './chart.ts';
import { formatTables } from './report.ts';
import { missingRowIDs, type Results, type RowResult } from './results.ts';
import { formatReadmeSummary, formatSummary } from './summary.ts';
import { formatTargets } from './targets.ts';

/** Every other value, on either side, is 100. */
const OUR_VALUES = new Map([
  ['delay/lan-1', 50],
  ['delay/wan-1', 110],
  ['delay/slow-leader', 5],
  ['write/1024', 200],
  ['write/64k', 80],
]);

function seriesOf(contender: Contender, value = 100): Series {
  return { contender, samples: [{ value, p99Ms: 300, limitMs: 4.4 }], failures: [] };
}

const allRows = defaultRows(1).map(({ id, name, kind, ours, baselines }) => ({
  id,
  name,
  kind,
  ours: ours.map((contender) => seriesOf(contender, OUR_VALUES.get(id))),
  baselines: baselines.map((contender) => seriesOf(contender)),
}));
const loopbackRows = allRows.filter((row) => !isEmulated(row));
const withoutSnapshotRows = allRows.filter(({ kind }) => kind !== 'snapshot');

function resultsOf(rows: readonly RowResult[]): Results {
  const machine = { cpu: '', cores: 2, memoryGiB: 1, system: '', node: '', go: '', fsyncMs: 1 };
  return { date: '', command: '', machine, etcd: null, rows };
}

const unwrap = (text: string): string => text.replaceAll(/\s+/g, ' ');

describe('a published run', () => {
  it('summarizes delays, loopback and losses in three sentences', () => {
    expect(unwrap(formatReadmeSummary(allRows)).split('. ')).toEqual([
      expect.stringMatching(/^With emulated .* latency is 50% to 110% of/),
      expect.stringMatching(/^On loopback.* 0.8 to 2 times the write throughput/),
      'With similar stores, Go is up to 1.3 times as fast for some workloads with delays and 64 KiB commands.',
    ]);
    expect(unwrap(formatSummary(allRows))).toContain('is 5 ms (Go: 100 ms)');
  });

  it("shows the limit and Go's settings beside each latency", () => {
    const tables = formatTables(resultsOf(allRows));
    expect(tables).toContain('1 writer | quorate, LMDB | defaults | 50 | **2** | 4.4 | 300 |');
    expect(tables).toContain('large batches, `MaxRPCsInFlight=128`');
    expect(tables).not.toContain('does not include');
    expect(renderChart(resultsOf(allRows))).toContain('(limit: 4.4 ms)');
  });

  it('says so if it has no results with delays', () => {
    const results = resultsOf(loopbackRows);
    const texts = [
      formatReadmeSummary(loopbackRows),
      formatSummary(loopbackRows),
      renderChart(results),
    ];
    for (const text of texts.map(unwrap)) {
      expect(text).toContain('no added network or disk delay');
      expect(text).not.toMatch(/emulate|with delays/);
    }
    expect(formatTables(results)).toContain('does not include the workloads with emulated');
    expect(formatTables(results)).not.toContain('The delays are emulated');
  });

  it.each([
    [3, true],
    [2, false],
  ])('compares the service only if every snapshot ran under load (%i)', (snapshots, isCompared) => {
    const samples = [{ value: 50, snapshots }];
    const rows = allRows.map((row) =>
      row.kind === 'service' ? { ...row, ours: row.ours.map((one) => ({ ...one, samples })) } : row,
    );
    expect(renderChart(resultsOf(rows)).includes('during snapshots')).toBe(isCompared);
    expect(unwrap(formatSummary(rows)).includes('not comparable')).toBe(!isCompared);
    expect(formatTargets(rows).includes('not comparable')).toBe(!isCompared);
  });

  it('requires all the rows of an emulated group or none, and every other row', () => {
    expect(missingRowIDs(allRows)).toEqual([]);
    expect(missingRowIDs(loopbackRows)).toEqual([]);
    expect(missingRowIDs(withoutSnapshotRows)).toEqual([]);
    expect(missingRowIDs(allRows.filter(({ id }) => id !== 'snapshot/all'))).toEqual([
      'snapshot/all',
    ]);
    expect(missingRowIDs(allRows.slice(1))).toEqual(['delay/lan-1']);
    expect(missingRowIDs(loopbackRows.slice(1))).toEqual(['write/1']);
  });
});

describe('the snapshot rows', () => {
  const GO = { value: 2000, p50Ms: 900, snapshotMs: 4000, failedWrites: 0 };
  const ON_TARGET = { value: 100, p50Ms: 30, snapshotMs: 6000, failedWrites: 0 };

  function rowsWith(samples: Sample[], elections = 0): RowResult[] {
    return allRows
      .filter(({ kind }) => kind === 'snapshot')
      .map((row) => ({
        ...row,
        ours: row.ours.map((series) => ({ ...series, samples, elections })),
        baselines: row.baselines.map((series) => ({ ...series, samples: [GO] })),
      }));
  }

  it('show the duration, failed writes and elections beside the latency', () => {
    const rows = rowsWith([{ ...ON_TARGET, failedWrites: 7 }], 2);
    expect(formatTables(resultsOf(rows))).toContain(
      '`withSnapshotWorker` | 100 | **20** | 30 | 6,000 | 7 | 2 |',
    );
    expect(unwrap(formatSummary(rows))).toContain(
      '100 ms (Go: 2,000 ms), and the snapshot takes 6,000 ms (Go: 4,000 ms)',
    );
  });

  it('leave no trace in a run without them', () => {
    expect(formatTables(resultsOf(withoutSnapshotRows))).not.toContain('saturates');
    expect(formatSummary(withoutSnapshotRows)).not.toContain('saturates');
  });

  it('meet their targets at the limits', () => {
    expect(formatTargets(rowsWith([ON_TARGET]))).not.toContain('missed');
  });

  it.each([
    ['latency', rowsWith([{ ...ON_TARGET, value: 101 }]), '≥ 20'],
    ['duration', rowsWith([{ ...ON_TARGET, snapshotMs: 6100 }]), '≥ 0.667'],
    ['failed writes', rowsWith([ON_TARGET, ON_TARGET, { ...ON_TARGET, failedWrites: 1 }]), '≤ 0'],
    ['elections', rowsWith([ON_TARGET], 1), '0'],
  ])('mark a missed target for %s', (_, rows, target) => {
    expect(formatTargets(rows)).toContain(`| ${target}, **missed**`);
  });
});
