import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ROOT } from '../../root.ts';
import { usualRows } from '../plan/rows.ts';
import { pictureOf } from './picture.ts';
import { withPart } from './publish.ts';
import { aimsOf, originOf, tablesOf } from './report.ts';
import type { Results } from './results.ts';

/** A run in which ours is twice as good as the other in everything. */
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
  rows: usualRows(1).map((row) => {
    const load = (value: number) => [{ value, p50Ms: 1000 / value, p99Ms: 4000 / value }];
    const time = (value: number) => [{ value, snapshotMs: value / 10, heapMB: value / 5 }];
    return {
      row,
      samples: row.kind === 'load' ? [load(2000), load(1000)] : [time(400), time(800)],
      ...(row.hasLimit === true ? { limit: load(4000) } : {}),
    };
  }),
};

describe('the tables of a run', () => {
  const tables = tablesOf(run.rows);

  it('have a ratio above 1 where ours is better, in speed, time or memory', () => {
    expect(new Set(tables.match(/\*\*[\d.]+\*\*/g))).toEqual(new Set(['**2**']));
  });

  it('are one for each pair of contenders', () => {
    expect(tables.split('\n\n')).toHaveLength(5);
    expect(tables).toContain('|  | quorate replica | etcd | ratio |\n');
  });

  it('show the limit beside Go, and no aims', () => {
    expect(tables).toContain('| Go | ratio | no Raft |');
    expect(tables).toContain('warm | 2,000/s (0.5, 2) | 1,000/s (1, 4) | **2** (2–2) | 4,000/s |');
    expect(tables).toContain('`kill -9` | 400 ms | 800 ms | **2** (2–2) |  |');
    expect(tables).not.toMatch(/aim|missed/);
  });

  it('for maintainers say which aims are missed, and judge the heap by its size', () => {
    const aims = aimsOf(run.rows);
    expect(aims).toContain('| `etcd/1` | 1 writer, 256 B | etcd | **2** (2–2) | 2 |  |');
    expect(aims).toContain('| Go | **2** (2–2) | 2.2, **missed** | 4 |');
    expect(aims).toContain('| 1 GB: heap | `replicatedMap` | **2** (2–2) | under 100 MB |  |');
  });

  it('come with the versions and the time of an fsync', () => {
    expect(originOf(run)).toMatch(/Node v24\.1\.0, go1\.26, etcd 3\.7\.0.*takes 0\.3 ms/s);
  });
});

describe('the picture of a run', () => {
  it('has a bar for each contender of a load beside etcd or Go, as long as its speed', () => {
    const widths = [...pictureOf(run).matchAll(/<rect [^>]*width="([\d.]+)"/g)];
    expect(widths.map(([, width]) => width)).toEqual(
      [...Array(6).fill(['140', '70']), ...Array(5).fill(['70', '35', '140'])].flat(),
    );
  });
});

describe('a page', () => {
  it.each([
    ['README.md', 'picture'],
    ['docs/performance.md', 'picture'],
    ['docs/performance.md', 'tables'],
    ['docs/maintainers/speed.md', 'aims'],
  ] as const)('%s takes a new %s in place of the old', async (file, part) => {
    const page = await readFile(join(ROOT, file), 'utf8');
    const once = withPart(page, part, 'the new text');
    expect(once).toContain('the new text');
    expect(withPart(withPart(page, part, 'another'), part, 'the new text')).toBe(once);
  });

  it('without marks is refused', () => {
    expect(() => withPart('no marks', 'tables', '')).toThrow('expected <!-- tables');
  });
});
