import { describe, expect, it } from 'vitest';
import { backoffMs, cappedBackoffMs } from './backoff.ts';

describe('backoffMs', () => {
  // Go: TestBackoff
  it.each([
    [10, 1, 10, 10],
    [20, 2, 10, 20],
    [10, 3, 10, 20],
    [10, 8, 8, 640],
    [10, 9, 8, 640],
    [10, 12, 12, 10_240],
    [10, 1000, 12, 10_240],
    [10, 0, 12, 10],
  ])('maps base %i ms, round %i and round limit %i to %i ms', (...row) => {
    const [base, round, limit, expected] = row;
    expect(backoffMs(base, round, limit)).toBe(expected);
  });
});

describe('cappedBackoffMs', () => {
  it.each([
    [10, 1, 10, 500, 10],
    [10, 3, 10, 500, 20],
    [10, 8, 12, 500, 500],
    [10, 7, 12, 320, 320],
    [10, 1000, 12, 500, 500],
    [10, 9, 8, 5000, 640],
    [10, 0, 12, 4, 4],
  ])('maps base %i ms, round %i, round limit %i and cap %i ms to %i ms', (...row) => {
    const [base, round, limit, cap, expected] = row;
    expect(cappedBackoffMs(base, round, limit, cap)).toBe(expected);
  });
});
