import { describe, expect, it } from 'vitest';
import { estimateSeconds, parsePlan, RESULTS_FILE } from './plan.ts';

const idsOf = (...args: string[]) => parsePlan(args).rows.map(({ id }) => id);

describe('benchmark plan', () => {
  it('tunes both sides of every comparison or neither', () => {
    for (const { id, ours, baselines } of parsePlan(['--all']).rows) {
      for (const setting of ['hasLargeBatches', 'tunesGC']) {
        const isTheirsTuned = baselines.some((contender) => setting in contender);
        for (const contender of ours.filter(({ isReference }) => !isReference)) {
          expect(setting in contender, `${id}: ${setting}`).toBe(isTheirsTuned);
        }
      }
    }
  });

  it('plans a full run of at most 24 minutes', () => {
    const plan = parsePlan([]);
    expect(estimateSeconds(plan.rows, plan)).toBeLessThan(24 * 60);
  });

  it('saves results only for a full run or with --json', () => {
    expect(parsePlan([]).json).toBe(RESULTS_FILE);
    expect(parsePlan(['--only', 'write']).json).toBeNull();
    expect(parsePlan(['--quick']).json).toBeNull();
    expect(parsePlan(['--only', 'write', '--json', 'x.json']).json).toBe('x.json');
  });

  it('selects rows by ID or group, including those that need --all', () => {
    expect(idsOf('--only', 'write/1')).toEqual(['write/1']);
    expect(idsOf('--only', 'lock')).toEqual(['lock/1', 'lock/16', 'lock/200']);
    expect(idsOf('--only', 'more/idle')).toEqual(['more/idle']);
    expect(idsOf()).not.toContain('more/idle');
    expect(idsOf('--all')).toContain('more/idle');
  });

  it('lists the valid rows when --only matches none', () => {
    expect(() => parsePlan(['--only', 'nothing'])).toThrow(
      /expected one of write\/1 .*got "nothing"/,
    );
  });
});
