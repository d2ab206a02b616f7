import { afterEach, describe, expect, it, vi } from 'vitest';
import { letsTimersFire } from '../../../dev/fixtures/retry-loop.ts';
import { TestCluster } from '../../../dev/fixtures/runtime.ts';
import { ErrNotLeader } from '../../errors.ts';
import { rejectedFuture } from '../../future.ts';

afterEach(() => void vi.useRealTimers());

describe('a loop that retries a failed call', () => {
  it.each(['follower', 'stopped node'])('lets time pass on a %s', async (kind) => {
    const nodes = new TestCluster();
    const { time } = nodes;
    const raft = await nodes.add().start();
    if (kind === 'stopped node') await time.result(raft.shutdown());
    const calls = [
      () => raft.apply(Uint8Array.of(1)),
      () => raft.apply(Uint8Array.of(1), AbortSignal.abort()),
      () => raft.barrier(),
      () => raft.verifyLeader(),
      () => raft.readIndex(),
      () => raft.waitForApplied(9, AbortSignal.abort()),
      () => raft.addVoter('z', 'z:1'),
      () => raft.addPeer('z:1'),
      () => raft.removeServer('z'),
      () => raft.leadershipTransfer(),
      () => raft.snapshot(),
      () => raft.snapshot().open(),
      () =>
        raft
          .verifyLeader()
          .error()
          .then((error) => Promise.reject(error)),
    ];
    for (const call of calls) {
      expect(await time.result(letsTimersFire(time.clock, call)), String(call)).toBe(true);
    }
    await nodes.close();
  });

  it('lets the real event loop turn, even under fake timers', async () => {
    let hasTurned = false;
    setImmediate(() => {
      hasTurned = true;
    });
    vi.useFakeTimers();
    expect(await rejectedFuture(ErrNotLeader).error()).toEqual(ErrNotLeader);
    expect(hasTurned).toBe(true);
  });
});
