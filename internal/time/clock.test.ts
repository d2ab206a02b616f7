import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { clampDelayMs, MAX_TIMER_DELAY_MS, systemClock } from './clock.ts';

describe('clampDelayMs', () => {
  it.each([
    [-5, 1],
    [0, 1],
    [0.2, 1],
    [7.5, 7.5],
    [2 ** 31 - 1, MAX_TIMER_DELAY_MS],
    [2 ** 31, MAX_TIMER_DELAY_MS],
    [Number.POSITIVE_INFINITY, MAX_TIMER_DELAY_MS],
  ])('clamps a delay of %f ms to %f ms for setTimeout', (delay, clamped) => {
    expect(clampDelayMs(delay)).toBe(clamped);
  });
});

describe('systemClock', () => {
  it('advances monotonically and reports wall-clock time', async () => {
    const before = systemClock.monotonicMs();
    const wall = systemClock.wallTime();
    await new Promise((resolve) => systemClock.setTimer(2, () => resolve(undefined)));
    expect(systemClock.monotonicMs()).toBeGreaterThan(before);
    expect(Math.abs(wall.getTime() - Date.now())).toBeLessThan(60_000);
    expect(wall.nanoseconds).toBe(wall.getMilliseconds() * 1e6);
  });

  it('follows fake timers', () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const before = systemClock.monotonicMs();
    vi.advanceTimersByTime(60_000);
    expect(systemClock.monotonicMs() - before).toBeCloseTo(60_000);
  });

  it('fires a timer once, and never fires a canceled timer', async () => {
    const fired: string[] = [];
    const timer = systemClock.setTimer(1, () => fired.push('once'));
    const canceled = systemClock.setTimer(1, () => fired.push('canceled'));
    canceled.cancel();
    await new Promise((resolve) => systemClock.setTimer(30, () => resolve(undefined)));
    timer.cancel();
    expect(fired).toEqual(['once']);
  });

  it('does not fire immediately if the delay overflows 32 bits', async () => {
    let fired = false;
    const timer = systemClock.setTimer(2 ** 40, () => {
      fired = true;
    });
    await new Promise((resolve) => systemClock.setTimer(20, () => resolve(undefined)));
    timer.cancel();
    expect(fired).toBe(false);
  });

  it('runs afterIO callbacks after pending microtasks', async () => {
    const order: string[] = [];
    await new Promise((resolve) => {
      systemClock.afterIO(() => {
        order.push('resumed');
        resolve(undefined);
      });
      queueMicrotask(() => order.push('microtask'));
    });
    expect(order).toEqual(['microtask', 'resumed']);
  });

  it('runs each afterIO callback in its own task, without timers, if setImmediate is missing', async () => {
    const order: string[] = [];
    vi.stubGlobal('setImmediate', undefined);
    const { setTimeout } = globalThis;
    // Another test's logger may still be retrying a blocked pipe.
    vi.stubGlobal('setTimeout', (act: () => void, delayMs = 0) => {
      if (delayMs === 0) throw new Error('expected no timer');
      return setTimeout(act, delayMs);
    });
    onTestFinished(() => void vi.unstubAllGlobals());
    await new Promise((resolve) => {
      systemClock.afterIO(() => {
        order.push('first');
        queueMicrotask(() => order.push('microtask'));
      });
      systemClock.afterIO(() => resolve(order.push('second')));
    });
    expect(order).toEqual(['first', 'microtask', 'second']);
  });
});
