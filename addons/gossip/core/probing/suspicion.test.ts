import { describe, expect, it } from 'vitest';
import { LAN_PROFILE } from '../config.ts';
import { confirm, newSuspicion, suspicionDeadlineMs } from './suspicion.ts';

/** Returns the suspicion timeout in seconds for a cluster size and confirmation count. */
function secondsUntilDeath(members: number, confirmations: number): number {
  const suspicion = newSuspicion(LAN_PROFILE, members, 'accuser', 0);
  for (let i = 0; i < confirmations; i += 1) confirm(suspicion, `m${i}`);
  return suspicionDeadlineMs(suspicion) / 1000;
}

describe('suspicion timeout', () => {
  // As hashicorp/memberlist computes it: min = 4 s x max(1, log10 n), max = 6 x min, k = 2.
  it.each([
    { members: 3, confirmations: 0, seconds: 4 },
    { members: 4, confirmations: 0, seconds: 24 },
    { members: 4, confirmations: 1, seconds: 11.381 },
    { members: 4, confirmations: 2, seconds: 4 },
    { members: 4, confirmations: 5, seconds: 4 },
    { members: 100, confirmations: 0, seconds: 48 },
    { members: 100, confirmations: 2, seconds: 8 },
    { members: 1000, confirmations: 2, seconds: 12 },
  ])('is $seconds s with $members members and $confirmations confirmations', (row) => {
    expect(secondsUntilDeath(row.members, row.confirmations)).toBe(row.seconds);
  });

  it('ignores confirmations from the original accuser and duplicate confirmations', () => {
    const suspicion = newSuspicion(LAN_PROFILE, 10, 'accuser', 0);
    expect(confirm(suspicion, 'accuser')).toBe(false);
    expect(confirm(suspicion, 'b')).toBe(true);
    expect(confirm(suspicion, 'b')).toBe(false);
    expect(confirm(suspicion, 'c')).toBe(true);
    expect(confirm(suspicion, 'd')).toBe(false);
  });
});
