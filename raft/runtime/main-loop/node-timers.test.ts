import { describe, expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { newLeader, peerOf } from '../../../dev/fixtures/core.ts';
import { VirtualTime } from '../../../dev/fixtures/runtime.ts';
import type { MainInput, PeerInput } from '../../core/shared/input.ts';
import { NodeTimers } from './node-timers.ts';

function setUp() {
  const time = new VirtualTime();
  const posted: MainInput[] = [];
  const stepped: PeerInput[] = [];
  const post = (input: MainInput): void => void posted.push(input);
  const stepPeer = (input: PeerInput): void => void stepped.push(input);
  const timers = new NodeTimers(newContext({ clock: time.clock, post, stepPeer }));
  return { time, timers, posted, stepped };
}

describe('main-loop timers', () => {
  it('consumes each firing only once', async () => {
    const { time, timers, posted } = setUp();
    timers.request({ timer: 'election', delayMs: 50 });
    expect(timers.consumeFired('election')).toBe(false);
    await time.pass(60);
    expect(posted).toEqual([{ kind: 'timer', timer: 'election' }]);
    expect([timers.consumeFired('election'), timers.consumeFired('election')]).toEqual([
      true,
      false,
    ]);
  });

  it('ignores a firing if the timer was reset while its input was queued', async () => {
    const { time, timers, posted } = setUp();
    timers.request({ timer: 'heartbeat', delayMs: 50 });
    await time.pass(60);
    timers.request({ timer: 'heartbeat', delayMs: 50 });
    expect(timers.consumeFired('heartbeat')).toBe(false);
    await time.pass(60);
    expect([posted.length, timers.consumeFired('heartbeat')]).toEqual([2, true]);
  });

  it('ignores a firing if the timer was canceled while its input was queued', async () => {
    const { time, timers, posted } = setUp();
    timers.request({ timer: 'deadLeader', delayMs: 50 });
    await time.pass(60);
    timers.request({ timer: 'deadLeader', delayMs: null });
    await time.pass(60);
    expect([posted.length, timers.consumeFired('deadLeader')]).toEqual([1, false]);
  });

  it('tracks each timer independently', async () => {
    const { time, timers } = setUp();
    timers.request({ timer: 'transfer', delayMs: 50 });
    timers.request({ timer: 'deadLeader', delayMs: 500 });
    await time.pass(60);
    expect([timers.consumeFired('deadLeader'), timers.consumeFired('transfer')]).toEqual([
      false,
      true,
    ]);
  });
});

describe('peer timers and close()', () => {
  it('fires peer timers independently, bypassing the main loop', async () => {
    const { time, timers, posted, stepped } = setUp();
    const { node } = newLeader();
    const b = peerOf(node, 'b');
    const c = peerOf(node, 'c');
    timers.request({ timer: 'nextHeartbeat', delayMs: 10, peer: b });
    timers.request({ timer: 'commit', delayMs: 20, peer: b });
    timers.request({ timer: 'nextHeartbeat', delayMs: 30, peer: c });
    timers.request({ timer: 'retry', delayMs: 40, peer: c });
    timers.request({ timer: 'retry', delayMs: null, peer: c });
    await time.pass(100);
    expect(stepped).toEqual([
      { kind: 'peerTimer', peer: b, timer: 'nextHeartbeat' },
      { kind: 'peerTimer', peer: b, timer: 'commit' },
      { kind: 'peerTimer', peer: c, timer: 'nextHeartbeat' },
    ]);
    expect(posted).toEqual([]);
  });

  it('does not fire after close', async () => {
    const { time, timers, posted, stepped } = setUp();
    const { node } = newLeader();
    timers.request({ timer: 'nextHeartbeat', delayMs: 10, peer: peerOf(node, 'b') });
    timers.request({ timer: 'election', delayMs: 10 });
    timers.close();
    await time.pass(100);
    expect([posted, stepped]).toEqual([[], []]);
  });

  it('cancels an already expired timer on close and ignores new timers', async () => {
    const { time, timers, posted } = setUp();
    timers.request({ timer: 'election', delayMs: 50 });
    time.clock.setTimer(50, () => timers.close());
    await time.pass(50);
    timers.request({ timer: 'deadLeader', delayMs: 10 });
    await time.pass(100);
    expect(posted).toEqual([]);
  });
});
