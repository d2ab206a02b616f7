import { totalmem } from 'node:os';
import { posix } from 'node:path';
import process from 'node:process';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { VirtualTime } from '../dev/fixtures/runtime.ts';
import { readLimitBytes, watchMemory } from './memory-guard.ts';

const LIMIT_BYTES = 600 * 2 ** 20;

/** Watches a build. A failed reading has a share of 0. */
function startBuild(share: number) {
  const time = new VirtualTime();
  const memory = { share };
  const build = Promise.withResolvers<void>();
  const terminate = vi.fn(build.reject);
  const read = () => memory.share * LIMIT_BYTES;
  const outcome = watchMemory(build.promise, terminate, time.clock, read, LIMIT_BYTES).catch(
    String,
  );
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
    const { time, memory, terminate } = startBuild(0);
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

describe('readLimitBytes', () => {
  const v1Stat = (limit: number) => `rss 1\nhierarchical_memory_limit ${limit}\n`;
  const HYBRID = '5:cpu,cpuacct:/other\n4:memory:/task/app\n0::/\n';

  /** @param files the contents of the files under `/sys/fs/cgroup` */
  function limitOf(groups: string, files: Record<string, string>, constraint = 100): number {
    const spy = vi.spyOn(process, 'constrainedMemory').mockReturnValue(constraint);
    onTestFinished(() => spy.mockRestore());
    return readLimitBytes((path) =>
      path === '/proc/self/cgroup' ? groups : (files[posix.relative('/sys/fs/cgroup', path)] ?? ''),
    );
  }

  it.each<[string, string, Record<string, string>]>([
    ['its own v2 group', '0::/a/b\n', { 'a/b/memory.max': '500\n', 'a/memory.max': '900\n' }],
    ['a v2 parent', '0::/a/b\n', { 'a/b/memory.max': 'max\n', 'a/memory.max': '500\n' }],
    ['a v2 parent, without a controller of its own', '0::/a/b\n', { 'a/memory.max': '500\n' }],
    ['a v2 container', '0::/\n', { 'memory.max': '500\n', 'memory.high': '100\n' }],
    ['a v1 group', HYBRID, { 'memory/task/app/memory.stat': v1Stat(500) }],
    ['a v1 container, whose group is the root', HYBRID, { 'memory/memory.stat': v1Stat(500) }],
  ])('finds the hard limit of %s', (_, groups, files) => {
    expect(limitOf(groups, files)).toBe(500);
  });

  it('ignores a soft limit', () => {
    expect(limitOf('0::/a\n', { 'a/memory.max': 'max\n' })).toBe(totalmem());
    expect(limitOf(HYBRID, { 'memory/task/app/memory.stat': v1Stat(2 ** 63) })).toBe(totalmem());
  });

  it.each([
    [LIMIT_BYTES, LIMIT_BYTES],
    [0, totalmem()],
    [2 ** 64, totalmem()],
  ])('falls back to a constraint of %d if no file can be read', (constraint, limitBytes) => {
    expect(limitOf('', {}, constraint)).toBe(limitBytes);
    expect(limitOf(HYBRID, {}, constraint)).toBe(limitBytes);
  });
});
