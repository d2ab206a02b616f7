import { describe, expect, it } from 'vitest';
import { warmUpRoundsOf } from './estimate.ts';
import { planOf, RESULTS_FILE, secondsOfRun } from './plan.ts';

const idsOf = (...args: string[]) => planOf(args).rows.map(({ id }) => id);

describe('the plan of a benchmark', () => {
  it('takes less than 23 minutes for the table, and a minute for a row under load', () => {
    expect(secondsOfRun(planOf([]))).toBeLessThan(23 * 60);
    expect(secondsOfRun(planOf(['--only', 'lock/200']))).toBeLessThan(60);
  });

  it('lets one writer work for thirty seconds before its rounds beside Go count', () => {
    const plan = planOf(['--only', 'go']);
    const { warmUpSeconds, seconds } = plan.length;
    const [alone, ...others] = plan.rows.map((row) => warmUpRoundsOf(row, plan));
    expect(Number(alone) * (warmUpSeconds + seconds)).toBeGreaterThanOrEqual(30);
    expect(others).toEqual([0, 0, 0, 0]);
  });

  it('keeps the results of a whole run only, but for a file that was named', () => {
    expect(planOf([]).json).toBe(RESULTS_FILE);
    expect(planOf(['--only', 'go']).json).toBeNull();
    expect(planOf(['--quick']).json).toBeNull();
    expect(planOf(['--only', 'go', '--json', 'x.json']).json).toBe('x.json');
  });

  it('finds rows by their whole id or their group, also those that need --all', () => {
    expect(idsOf('--only', 'go/1')).toEqual(['go/1']);
    expect(idsOf('--only', 'lock')).toEqual(['lock/1', 'lock/16', 'lock/200']);
    expect(idsOf('--only', 'more/idle')).toEqual(['more/idle']);
    expect(idsOf()).not.toContain('more/idle');
    expect(idsOf('--all')).toContain('more/idle');
  });

  it('says which rows there are when none has the name', () => {
    expect(() => planOf(['--only', 'nothing'])).toThrow(/expected one of etcd\/1 .*got "nothing"/);
  });
});
