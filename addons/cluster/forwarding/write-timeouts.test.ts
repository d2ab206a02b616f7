import { expect, it, vi } from 'vitest';
import { systemClock } from '../../../internal/time/clock.ts';
import { Write } from './write.ts';
import { WriteTimeouts } from './write-timeouts.ts';

it('shares a timer, never expires a write early, and leaves no timer behind', () => {
  let nowMs = 0;
  const timers = new Map<() => void, number>();
  const clock = {
    ...systemClock,
    monotonicMs: () => nowMs,
    setTimer(delayMs: number, fire: () => void) {
      timers.set(fire, nowMs + delayMs);
      return { cancel: () => void timers.delete(fire) };
    },
  };
  const expire = vi.fn();
  const timeouts = new WriteTimeouts(clock, expire);
  const writeAt = (startMs: number) => {
    nowMs = startMs;
    const write = new Write(clock, null);
    timeouts.watch(write, 10_000);
    return write;
  };
  writeAt(0).succeed(null);
  const slow = writeAt(19);
  writeAt(20).succeed(null);
  expect([...timers.values()]).toEqual([10_020, 10_040]);
  timeouts.release();
  expect([...timers.values()]).toEqual([10_020]);
  for (const fire of timers.keys()) fire();
  expect(expire.mock.calls).toEqual([[[slow], 10_000]]);
  slow.succeed(null);
  expect(timers.size).toBe(0);
});

it('holds no write that has ended, and so not its response', () => {
  let fire = () => {};
  const setTimer = (_: number, callback: () => void) => {
    fire = callback;
    return { cancel() {} };
  };
  const clock = { ...systemClock, monotonicMs: () => 0, setTimer };
  const expire = vi.fn();
  const timeouts = new WriteTimeouts(clock, expire);
  const writes = [new Write(clock, null), new Write(clock, null), new Write(clock, null)];
  for (const write of writes) timeouts.watch(write, 10_000);
  writes[1]?.succeed('large');
  fire();
  expect(expire.mock.calls[0]?.[0].map((write: Write) => writes.indexOf(write))).toEqual([0, 2]);
});
