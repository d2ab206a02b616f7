import { describe, expect, it } from 'vitest';
import type { Sample } from '../measure/round.ts';
import type { Series } from '../measure/trial.ts';
import type { Contender } from '../plan/contenders.ts';
import { parsePlan } from '../plan/plan.ts';
import { defaultRows } from '../plan/rows.ts';
import { renderChart } from './chart.ts';
import { formatReadmeSummary } from './readme.ts';
import { formatTables } from './report.ts';
import { flawsOfRun, type Results, type RowResult, withFastestBaselines } from './results.ts';
import { formatSummary, formatTuningEffects } from './summary.ts';
import { formatTargets } from './targets.ts';

function seriesOf(contender: Contender, values = [100, 100, 100], fields = {}): Series {
  const usual = { p99Ms: 300, limitMs: 4.4, fullCollections: 1 };
  return {
    contender,
    samples: values.map((value) => ({ value, ...usual, ...fields })),
    failures: [],
  };
}

/** A run in which every value is 100, except for our rounds in one row. */
function runWith(changedID?: string, values?: number[], fields?: Partial<Sample>): RowResult[] {
  return defaultRows(1).map(({ id, name, kind, ours, baselines }) => ({
    id,
    name,
    kind,
    ours: ours.map((each) => (id === changedID ? seriesOf(each, values, fields) : seriesOf(each))),
    baselines: baselines.map((each) => seriesOf(each)),
  }));
}

const allRows = runWith();

function resultsOf(rows: readonly RowResult[]): Results {
  const machine = { cpu: '', cores: 2, memoryGiB: 1, system: '', node: '', go: '', fsyncMs: 1 };
  return { date: '', commit: 'abc123', command: '', machine, rows };
}

const unwrap = (text: string): string => text.replaceAll(/\s+/g, ' ');

describe('a published run', () => {
  it.each([
    ['write/1', [110, 200, 300], 'quorate by 2'],
    ['write/1', [40, 50, 90], 'Go by 2'],
    ['write/1', [100, 200, 300], null],
    ['write/1', [40, 50, 100], null],
    ['write/1', [99, 99, 99], null],
    ['delay/lan-1', [40, 50, 90], 'quorate by 2'],
    ['delay/lan-1', [32, 700, 1400], null],
  ])('names a winner of %s with %j only if the range excludes 1', (id, values, expected) => {
    const rows = runWith(id, values);
    const verdict = /(?:quorate|Go) by [\d.]+/;
    for (const text of [formatSummary(rows), renderChart(resultsOf(rows))]) {
      expect(verdict.exec(text)?.[0] ?? null).toBe(expected);
    }
  });

  it.each([
    [[110, 200, 300], '2'],
    [[40, 50, 90], '0.5'],
    [[40, 50, 100], 'tie'],
    [[99, 99, 99], 'tie'],
  ])('shows rounds of %j in the README as %s', (values, cell) => {
    const text = formatReadmeSummary(runWith('write/1024', values));
    expect(text).toContain(`1,024 writers of 256 B | ${cell} | ${cell} |`);
    expect(text.includes('Worst loss')).toBe(cell === '0.5');
  });

  it('compares each store only with its counterpart', () => {
    expect(formatReadmeSummary(runWith('read/1', [40, 50, 60]))).toContain(
      '| Worst loss: 1 reader |  | 0.5 |',
    );
    expect(formatReadmeSummary(runWith('service/lmdb', [200, 200, 200]))).toMatch(
      /Worst loss: service[^|]*\| 0\.5 \| {2}\|$/,
    );
  });

  it('names the largest of several losses in the README', () => {
    const slowReads = runWith('read/64', [25, 25, 25]);
    const rows = runWith('read/1', [50, 50, 50]).map((row, at) =>
      row.id === 'read/64' ? (slowReads[at] ?? row) : row,
    );
    expect(formatReadmeSummary(rows)).toMatch(/Worst loss: 64 readers \| {2}\| 0\.25 \|$/);
  });

  it('marks emulated figures, and names the machine', () => {
    expect(formatReadmeSummary(runWith('delay/lan-1', [50, 50, 50]))).toContain(
      '(emulated) | 2 | 2 |',
    );
    expect(formatTables(resultsOf(allRows))).toContain('share 2 cores');
  });

  it('shows the effect of a setting, and compares only the recommended ones', () => {
    const rows = allRows
      .filter(({ id }) => id === 'write/4k')
      .map((row) => ({
        ...row,
        ours: row.ours.map(({ contender }) =>
          contender.isReference
            ? seriesOf(contender, [50], { memoryMB: 100 })
            : seriesOf(contender, [100], { memoryMB: 160 }),
        ),
      }));
    expect(formatReadmeSummary(rows)).toContain('256 writers of 4 KiB | tie | tie |');
    expect(formatTables(resultsOf(rows))).toContain('WAL | defaults | 50 | **0.5** |');
    expect(formatTuningEffects(rows)).toContain('WAL | large batches | **2** | 60 |');
  });

  it("shows the limit and Go's settings beside each latency", () => {
    const tables = formatTables(resultsOf(runWith('delay/lan-1', [50, 50, 50])));
    expect(tables).toContain('1 writer | quorate, LMDB | defaults | 50 | **2** | 4.4 | 300 |');
    expect(tables).toContain('large batches, `MaxRPCsInFlight=128`');
  });

  it.each([
    [3, true],
    [2, false],
  ])('compares the service only if every snapshot ran under load (%i)', (snapshots, isCompared) => {
    const rows = runWith('service/lmdb', [50, 50, 50], { snapshots });
    expect(formatSummary(rows).includes('quorate by')).toBe(isCompared);
    expect(unwrap(formatSummary(rows)).includes('not comparable')).toBe(!isCompared);
    expect(formatTargets(rows).includes('not comparable')).toBe(!isCompared);
  });

  it.each(['delay', 'snapshot', 'load', 'cost', 'return', 'restart'])(
    'requires the %s rows',
    (omitted) => {
      expect(flawsOfRun(allRows.filter(({ kind }) => kind !== omitted)).join()).toContain(
        'is missing',
      );
    },
  );

  it('requires three rounds, and a full garbage collection in the service', () => {
    expect(flawsOfRun(allRows)).toEqual([]);
    expect(flawsOfRun(runWith('write/1', [1, 2]))).toEqual(['write/1 has fewer than 3 rounds']);
    expect(flawsOfRun(runWith('service/lmdb', [1, 2, 3], { fullCollections: 0 }))).toEqual([
      'service/lmdb does not span a full garbage collection',
    ]);
  });
});

describe('--reuse-settings', () => {
  const row = defaultRows(1).filter(({ id }) => id === 'write/4k');
  const kept = (earlier: RowResult[]) =>
    row.flatMap((each) => withFastestBaselines(each, earlier).baselines);

  it("keeps Go's fastest settings for each store", () => {
    const candidates = row.flatMap(({ baselines }): readonly Contender[] => baselines);
    const baselines = candidates.map((each, at) => seriesOf(each, [[1, 2, 9, 3][at] ?? 0]));
    expect(kept(allRows.map((each) => ({ ...each, baselines })))).toEqual(candidates.slice(1, 3));
  });

  it('keeps every candidate of a row that is new', () => {
    expect(kept([])).toHaveLength(4);
  });
});

describe('the cost rows', () => {
  const ID = 'cost/wal/replay/large';

  it('show both sizes on one line, and count against quorate in the README', () => {
    const rows = runWith(ID, [400, 400, 400]);
    expect(formatSummary(rows)).toContain(
      '| replay, WAL | Go, raft-wal | **1** (1,000 × 16 KiB) | **0.25** (16,000 × 16 KiB) |',
    );
    expect(formatReadmeSummary(rows)).toContain(
      '| Worst loss: CPU time of replay, WAL, 16,000 × 16 KiB |  | 0.25 |',
    );
    expect(formatTargets(rows)).toContain('| **0.25** | ≥ 1, **missed**');
  });

  it('cannot be published if the two sides did different work', () => {
    const [flaw] = flawsOfRun(runWith(ID, [1, 2, 3], { work: '7 commands' }));
    expect(flaw).toContain(`${ID} did unequal work: 7 commands`);
  });

  it('are neither saved nor published at another scale', () => {
    const { json, rows } = parsePlan(['--scale', '0.5']);
    expect(json).toBeNull();
    expect(rows.find(({ id }) => id === ID)).toMatchObject({ count: 8000, entryBytes: 16_384 });
    const renamed = allRows.map((row, at) => ({ ...row, name: rows[at]?.name ?? '' }));
    expect(flawsOfRun(renamed)).toContain(`${ID} is missing`);
  });
});

describe('the recovery rows', () => {
  it("show a returning follower in the README, and the clients' latency in the tables", () => {
    const rows = runWith('recovery/return-1000', [50, 50, 50], { transferMs: 40, p99Ms: 9 });
    expect(formatReadmeSummary(rows)).toMatch(/\| A follower's return[^|]*\| 2 \| 2 \|/);
    expect(formatSummary(rows)).toContain(
      '| follower 50 MB behind, 1,000 writes/s | quorate by 2×',
    );
    expect(formatTables(resultsOf(rows))).toContain('WAL | defaults | 50 | **2** | 40 | 9 |');
    expect(formatTargets(rows)).toContain('| **2** | ≥ 1.5 |');
  });

  it('have other sizes at another scale', () => {
    const { rows } = parsePlan(['--only', 'recovery', '--scale', '0.3']);
    expect(rows.slice(2).map(({ name }) => name)).toEqual([
      'follower 15 MB behind, 200 writes/s',
      'new follower, 300,000 records',
      'restart, 30 MB of log',
    ]);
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
    expect(unwrap(formatSummary(rows))).toContain("snapshot takes 6,000 ms, against Go's 4,000 ms");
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
