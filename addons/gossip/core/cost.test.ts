/** Forged messages can fill these lists, so each test bounds the number of element reads. */
import { expect, it } from 'vitest';
import { RecentMessages } from './dissemination/recent-messages.ts';
import { Timers } from './timers.ts';

const COUNT = 2000;

it('fires a timer without scanning all other timers', () => {
  const timers = new Timers<number>();
  let reads = 0;
  for (let i = 0; i < COUNT; i += 1) {
    const atMs = i % 2;
    const get = (): number => {
      reads += 1;
      return atMs;
    };
    Object.defineProperty(timers.start(atMs, i), 'atMs', { get });
  }
  const fired = Array.from({ length: COUNT }, () => timers.takeDue(1)?.handler);
  expect(fired.slice(COUNT / 2 - 2, COUNT / 2 + 2)).toEqual([COUNT - 4, COUNT - 2, 1, 3]);
  expect(reads).toBeLessThan(20 * COUNT);
});

it('records a new event without scanning all recent events', () => {
  const events = new RecentMessages();
  let reads = 0;
  for (let i = 1; i <= COUNT; i += 1) {
    events.add(`${i}`, {
      get time() {
        reads += 1;
        return i;
      },
    });
  }
  expect(reads).toBeLessThan(20 * COUNT);
  expect(events.all[0]?.time).toBe(COUNT - 511);
});
