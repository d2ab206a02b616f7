import { expect, it } from 'vitest';
import { sleep } from '../../../internal/time/wait.ts';
import { newVirtualClock } from '../../../testing/index.ts';
import { SharedRetries } from './shared-retries.ts';

function setUp() {
  const clock = newVirtualClock();
  const attempts: PromiseWithResolvers<number>[] = [];
  const retries = new SharedRetries(
    { clock, closing: new AbortController().signal },
    'it failed',
    () => {
      const attempt = Promise.withResolvers<number>();
      attempts.push(attempt);
      return attempt.promise;
    },
  );
  /** Starts a call whose first attempt fails. */
  const waiting = () => {
    const result = retries.call(0, (value) => value);
    attempts.at(-1)?.reject(new Error('no leader'));
    return result;
  };
  return { clock, attempts, waiting };
}

it('never answers a call with an attempt that began before it', async () => {
  const { clock, attempts, waiting } = setUp();
  const early = [waiting(), waiting()];
  await sleep(clock, 50);
  const late = waiting();
  await sleep(clock, 50);
  attempts[2]?.resolve(1);
  await sleep(clock, 50);
  attempts[4]?.resolve(2);
  expect(await Promise.all([...early, late])).toEqual([1, 1, 2]);
  expect(attempts).toHaveLength(5);
});
