import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { encodeSet, SettingsFSM } from './watch.ts';

it('wakes only the watchers of the key that was written', async () => {
  const fsm = new SettingsFSM();
  const stop = new AbortController();
  const [a, b] = [fsm.watch('a', stop.signal), fsm.watch('b', stop.signal)];
  await Promise.all([a.next(), b.next()]);
  const [nextA, nextB] = [a.next(), b.next()];
  await nextTurn();
  using wakes = vi.spyOn(stop.signal, 'throwIfAborted');
  fsm.apply({ data: encodeSet('a', '1') } as never);
  expect(await nextA).toEqual({ value: '1', done: false });
  await nextTurn();
  // Once when the watcher of `a` wakes, and once before it yields.
  expect(wakes).toHaveBeenCalledTimes(2);
  stop.abort();
  await expect(nextB).rejects.toMatchObject({ name: 'AbortError' });
});
