import { readFile } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { allRows } from '../plan/rows.ts';
import { chartsOf } from './charts.ts';
import { measuredOf, rowsPageOf, withMeasured } from './performance-page.ts';
import { comparisonsOf, type RowResult } from './results.ts';

/** A run in which ours is twice as fast as everybody else, and four times with best settings. */
function madeUp(): RowResult[] {
  return allRows().map((row) => {
    const ours = row.kind === 'load' ? 2000 : 500;
    const [first] = row.contenders;
    const sample = (value: number) => ({ value, p50Ms: 1, p99Ms: 2, cpuMicroseconds: [30, 20] });
    const samples = Object.fromEntries(
      row.contenders.map((name) => {
        if (name === 'oursBest') return [name, [sample(4000)]];
        return [name, [sample(name === first ? ours : 1000)]];
      }),
    );
    return { row, samples, repeated: {} };
  });
}

const machine = {
  cpu: 'a processor',
  cores: 2,
  memoryGiB: 8,
  system: 'linux 6',
  node: 'v20',
  go: 'go1.23',
  fsyncMs: 0.3,
};

describe('a comparison', () => {
  const limit = 'what it may take';
  const best = 'Go, raft-wal, best';

  it('is above 1 where ours is better, whether speeds or times are compared', () => {
    const found = comparisonsOf(madeUp());
    expect(found.length).toBeGreaterThan(20);
    for (const { row, against, ratio, isReached, aim } of found) {
      if (against === limit || against === best) continue;
      expect([row, ratio.middle]).toEqual([row, row.endsWith('p99') ? 1 : 2]);
      expect([row, isReached]).toEqual([row, aim <= ratio.middle]);
    }
  });

  it('is of best settings with best settings, and of a time with its limit', () => {
    const ratiosTo = (name: string) =>
      comparisonsOf(madeUp()).flatMap(({ against, ratio }) =>
        against === name ? [ratio.middle] : [],
      );
    expect(ratiosTo(best)).toEqual([4]);
    expect(ratiosTo(limit)).toEqual([0.2]);
  });
});

describe('the charts of a run', () => {
  it('are drawings that name what was measured, the same each time', () => {
    const charts = chartsOf(madeUp());
    expect(charts.map(({ file }) => file)).toEqual(['ratios.svg', 'writes.svg', 'latency.svg']);
    for (const { svg } of charts) {
      expect(svg).toMatch(/^<svg [^>]*xmlns="http:\/\/www.w3.org\/2000\/svg"/);
      expect(svg).toContain('Go, raft-wal');
      expect(svg).not.toMatch(/NaN|undefined/);
    }
    expect(chartsOf(madeUp())).toEqual(charts);
  });

  it('are left out where nothing was measured', () => {
    expect(chartsOf([])).toEqual([]);
  });
});

describe('the page', () => {
  const discovery = [{ members: 10, packets: 2.04, bytes: 160, busyMs: 0.5 }];
  const run = {
    date: '2026-01-01T10:20:30Z',
    command: 'made up',
    machine,
    rows: madeUp(),
    discovery,
  };

  it('takes the summary of a run between its marks, and another one in its place', async () => {
    const page = await readFile(new URL('../../../docs/performance.md', import.meta.url), 'utf8');
    const measured = measuredOf(run, chartsOf(run.rows));
    const once = withMeasured(page, measured);
    expect(once).toContain('2026-01-01 10:20 UTC by `made up`.\n2 cores of');
    expect(once).toContain('| 2,000 /s | 1,000 /s | Go, raft-wal | **2** | 2 to 2 | 3, missed |');
    expect(once).toContain('| 500 ms | 1,000 ms | Go, raft-wal | **2** | 2 to 2 | 1.5, reached |');
    expect(withMeasured(withMeasured(page, 'something else'), measured)).toBe(once);
    expect(() => withMeasured('no marks', measured)).toThrow('expected <!-- measured');
  });

  it('shows the caveat of a run above its tables, and none for another run', () => {
    const doubted = { ...run, caveat: 'It was\nunfair.' };
    expect(measuredOf(doubted, [])).toBe(`> It was\n> unfair.\n\n${measuredOf(run, [])}`);
    expect(rowsPageOf(doubted)).toMatch(/^[^|]*\n> It was\n> unfair\.\n/);
    expect(rowsPageOf(run)).not.toContain('\n> ');
  });

  it('of all rows has what each contender cost', () => {
    const page = rowsPageOf(run);
    expect(page).toContain('| quorate | 2,000 | 1 | 2 | 30, 20 | – |  |');
    expect(page).toContain('| Go, raft-wal | 1,000 | 1 | 2 | 30, 20 | – | **2** (2 to 2) |');
    expect(page).toContain('| 10 | 2.04 | 160 | 0.5 |');
  });
});
