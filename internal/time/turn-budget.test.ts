import { afterEach, describe, expect, it, vi } from 'vitest';
import { turn } from '../../dev/fixtures/runtime.ts';
import { systemClock } from './clock.ts';
import { SLICE_MS } from './time-slicer.ts';
import { CALLS_PER_TURN, yieldIfDue } from './turn-budget.ts';

afterEach(() => void vi.restoreAllMocks());

describe('yieldIfDue', () => {
  it('delays only the calls that exceed the budget of a turn', async () => {
    const clock = { nextTurn: (resume: () => void) => void setImmediate(resume) };
    for (let turns = 0; turns < 2; turns += 1) {
      for (let call = 0; call < CALLS_PER_TURN; call += 1) {
        expect(yieldIfDue(clock)).toBeUndefined();
      }
      await expect(yieldIfDue(clock)).resolves.toBeUndefined();
    }
  });

  it('delays a call after a slow one, but only in the same turn', async () => {
    await turn();
    const now = vi.spyOn(systemClock, 'monotonicMs').mockReturnValue(0);
    expect(yieldIfDue(systemClock)).toBeUndefined();
    now.mockReturnValue(SLICE_MS);
    await expect(yieldIfDue(systemClock)).resolves.toBeUndefined();
    now.mockReturnValue(10 * SLICE_MS);
    expect(yieldIfDue(systemClock)).toBeUndefined();
  });
});
