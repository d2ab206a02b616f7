import { expect, it } from 'vitest';
import { silentLogger } from '../../../internal/log/logger.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { defaultConfig } from '../../config.ts';
import { withStoreTimeout } from './checked-stores.ts';

it('starts a timer only for a store call that outlasts the event loop turn', async () => {
  const turnEnds: (() => void)[] = [];
  const timers = { started: 0, canceled: 0 };
  const clock = {
    ...systemClock,
    afterIO: (resume: () => void) => void turnEnds.push(resume),
    setTimer() {
      timers.started += 1;
      return { cancel: () => void timers.canceled++ };
    },
  };
  const store = withStoreTimeout(
    { read: (result: Promise<number>) => result },
    { ...defaultConfig(), clock },
    silentLogger,
  );
  for (const turn of [1, 2]) {
    for (let at = 0; at < 100; at += 1) await store.read(Promise.resolve(at));
    const slow = Promise.withResolvers<number>();
    const result = store.read(slow.promise);
    expect(turnEnds).toHaveLength(1);
    turnEnds.pop()?.();
    expect(timers).toEqual({ started: turn, canceled: turn - 1 });
    slow.resolve(7);
    expect(await result).toBe(7);
    expect(timers.canceled).toBe(turn);
  }
});
