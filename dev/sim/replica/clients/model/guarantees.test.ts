import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { DATA_CASES } from './data-cases.ts';
import { checkGuarantees, GUARANTEES } from './guarantees.ts';
import { LOCK_CASES } from './lock-cases.ts';
import { SyntheticHistory } from './synthetic-history.ts';

const cases = [...DATA_CASES, ...LOCK_CASES];
const names = Object.keys(GUARANTEES).sort();

describe('the replica model', () => {
  it('checks exactly the guarantees listed in docs/replicas/guarantees.md', () => {
    const page = readFileSync(
      new URL('../../../../../docs/replicas/guarantees.md', import.meta.url),
      'utf8',
    );
    const promised = Array.from(page.matchAll(/^- \*([a-z-]+)\*: /gm), ([, name]) => name);
    expect(promised.sort()).toEqual(names);
  });

  it('has a test case for each guarantee', () => {
    expect([...new Set(cases.map(({ guarantee }) => guarantee))].sort()).toEqual(names);
  });

  it.each(cases)('reports $guarantee when $what', ({ guarantee, fill }) => {
    const good = new SyntheticHistory();
    const bad = new SyntheticHistory();
    fill(good, false);
    fill(bad, true);
    expect(checkGuarantees(good)).toEqual([]);
    expect(checkGuarantees(bad).map((problem) => problem.split(':')[0])).toContain(guarantee);
  });
});
