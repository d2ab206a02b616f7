import { describe, expect, it } from 'vitest';
import { firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';

// A step of the wall clock stands in for the rounding differences between two real clocks.
describe('the time of the last contact', () => {
  it('changes on a follower only when it hears from a leader', async () => {
    const { nodes, time, others } = await startWithLeader(3);
    const [follower] = firstOf(others, 1);
    nodes.isolate(follower);
    await time.pass(100);
    const before = follower.raft.lastContact();
    follower.clock.jump(1);
    expect(follower.raft.lastContact()).toEqual(before);
    nodes.connect();
    await time.pass(100);
    expect(Number(follower.raft.lastContact())).toBeGreaterThan(Number(before) + 100);
    await nodes.close();
  });

  it('is the same in consecutive failed heartbeat observations', async () => {
    const { nodes, time, leader, others } = await startWithLeader(3);
    const times: number[] = [];
    nodes.isolate(...firstOf(others, 1));
    leader.raft.registerObserver({
      observe({ data }) {
        if (data.kind === 'FailedHeartbeatObservation') times.push(data.lastContact.getTime());
        leader.clock.jump(1);
        return undefined;
      },
    });
    await time.until(() => times.length === 3, 'three heartbeats have failed');
    expect(new Set(times).size).toBe(1);
    await nodes.close();
  });
});
