import { totalmem } from 'node:os';
import process from 'node:process';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { needs } from '../dev/fixtures/needs.ts';
import { VirtualTime } from '../dev/fixtures/runtime.ts';
import { newDeferred } from '../internal/deferred.ts';
import { readMemory, watchMemory } from './memory-guard.ts';

const LIMIT_BYTES = 600 * 2 ** 20;

/** Watches a build. A `null` share has no reading. */
function startBuild(share: number | null) {
  const time = new VirtualTime();
  const memory = { share };
  const build = newDeferred<void>();
  const terminate = vi.fn(build.reject);
  const read = () =>
    memory.share === null
      ? null
      : { usedBytes: memory.share * LIMIT_BYTES, limitBytes: LIMIT_BYTES };
  const outcome = watchMemory(build.promise, terminate, time.clock, read).catch(String);
  return { time, memory, build, terminate, outcome };
}

describe('watchMemory', () => {
  it('stops the thread once when the process reaches 90% of its limit', async () => {
    const { time, memory, terminate, outcome } = startBuild(0.89);
    await time.pass(1000);
    expect(terminate).not.toHaveBeenCalled();
    memory.share = 0.9;
    await time.pass(100);
    expect(terminate).toHaveBeenCalledOnce();
    expect(await outcome).toContain('memory limit of 600 MiB');
  });

  it('keeps watching after a reading has failed', async () => {
    const { time, memory, terminate } = startBuild(null);
    await time.pass(100);
    expect(terminate).not.toHaveBeenCalled();
    memory.share = 1;
    await time.pass(100);
    expect(terminate).toHaveBeenCalledOnce();
  });

  it('keeps an idle thread, whatever the process uses', async () => {
    const { time, memory, build, terminate, outcome } = startBuild(0.5);
    build.resolve();
    await outcome;
    memory.share = 1;
    await time.pass(100);
    expect(terminate).not.toHaveBeenCalled();
  });
});

describe('readMemory', () => {
  it.for([
    [LIMIT_BYTES, LIMIT_BYTES],
    [0, totalmem()],
    [2 ** 64, totalmem()],
  ] as const)('derives the limit from a constraint of %d', ([constraint, limitBytes], context) => {
    needs(context, '/proc');
    const spy = vi.spyOn(process, 'constrainedMemory').mockReturnValue(constraint);
    onTestFinished(() => spy.mockRestore());
    expect(readMemory()?.limitBytes).toBe(limitBytes);
  });
});
