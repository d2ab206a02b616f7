import { expect, it } from 'vitest';
import { newVirtualClock } from '../../testing/kit/virtual-clock.ts';
import { HeartbeatFailures } from './heartbeat-failures.ts';

it('measures an outage from the first to the last failed heartbeat', async () => {
  const clock = newVirtualClock();
  const failures = new HeartbeatFailures(clock);
  const fail = (): void => {
    const lastContact = new Date(0);
    failures.observe({ kind: 'FailedHeartbeatObservation', peerID: 'b', lastContact });
  };
  fail();
  await clock.sleep(500);
  fail();
  // Simulate a paused leader, which could not have received a response.
  await clock.sleep(60_000);
  expect([...failures.durationsMs()]).toEqual([['b', 500]]);
  failures.observe({ kind: 'ResumedHeartbeatObservation', peerID: 'b' });
  expect(failures.has('b')).toBe(false);
  fail();
  expect([...failures.durationsMs()]).toEqual([['b', 0]]);
});

it('does not remember every server that has failed to join', () => {
  const failures = new HeartbeatFailures(newVirtualClock());
  for (let i = 0; i <= 1000; i += 1) {
    const lastContact = new Date(0);
    failures.observe({ kind: 'FailedHeartbeatObservation', peerID: `s${i}`, lastContact });
  }
  expect([failures.has('s0'), failures.has('s1')]).toEqual([false, true]);
});
