import { expect, it } from 'vitest';
import { FullState } from './full-state.ts';

const GRACE_MS = 1000;

/** Alternates between no space and `between`, every 100 ms, as frequent snapshots do. */
function fullAfter(between: { level: string; room: number }): boolean[] {
  const state = new FullState();
  return Array.from({ length: 13 }, (_, step) => {
    const plan = step % 2 === 0 ? { level: 'exhausted', room: -1 } : between;
    state.observe(Object({ ...plan, freeingRoom: 1 }), true, 100 * step, GRACE_MS);
    return state.isFull;
  });
}

it('becomes full although snapshots that free nothing come more often than the grace', () => {
  expect(fullAfter({ level: 'short', room: -1 }).indexOf(true)).toBe(10);
});

it.each(['short', 'ample'])('does not become full while commands get room: %s', (level) => {
  expect(fullAfter({ level, room: 1 })).not.toContain(true);
});
