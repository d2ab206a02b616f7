import { expect, it } from 'vitest';
import { ServerSuffrage } from '../../../index.ts';
import { EMPTY_NODE_STATUS } from '../empty-status.ts';
import { GAUGES } from './gauges.ts';
import { Trends } from './trends.ts';

// docs/operations/monitoring.md documents this difference from `quorate status`.
it.each([
  [true, 1],
  [false, 0],
])('counts a lagging voter only if it is catching up (%s)', (isCatchingUp, tolerance) => {
  const healthy = {
    matchIndex: 1,
    sinceLastContactMs: 0,
    installingSnapshot: false,
    isFull: false,
    failure: null,
  };
  const status = {
    ...EMPTY_NODE_STATUS,
    role: 'Leader',
    members: ['a', 'b', 'c'].map((id) => ({ id, address: id, suffrage: ServerSuffrage.Voter })),
    followers: ['b', 'c'].map((id) => ({ id, ...healthy })),
  };
  const progress = { ...new Trends().progress(status, 0), lagging: [{ id: 'c', isCatchingUp }] };
  const reading = { status, progress, leaderChanges: 0, silenceMs: 2000 };
  expect(GAUGES['raft.failure_tolerance']?.(reading)).toBe(tolerance);
});
