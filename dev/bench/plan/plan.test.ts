import { describe, expect, it } from 'vitest';
import { planOf, secondsOfRun } from './plan.ts';

describe('the plan of a benchmark', () => {
  it('takes at most 55 minutes for everything, and less for less', () => {
    const minutes = (...args: string[]) => secondsOfRun(planOf(args)) / 60;
    expect(minutes()).toBeLessThan(55);
    expect(minutes('--rounds', '1')).toBeLessThan(minutes() / 2);
    expect(minutes('--only', 'idle')).toBeLessThan(2);
    expect(minutes('--quick')).toBeLessThan(3);
  });

  it('keeps the results of a whole run only, but for a file that was named', () => {
    expect(planOf([]).json).toMatch(/^dev\/bench\/results\/\d{4}-\d\d-\d\d\.json$/);
    expect(planOf(['--only', 'idle']).json).toBeNull();
    expect(planOf(['--quick']).json).toBeNull();
    expect(planOf(['--only', 'idle', '--json', 'x.json']).json).toBe('x.json');
  });

  it('says which rows there are when none has the name', () => {
    expect(() => planOf(['--only', 'nothing'])).toThrow(/no row has "nothing".*\n {2}1 × writes/);
  });
});
