import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Piscina } from 'piscina';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { type ThreadJob, ThreadScheduler } from './thread-scheduler.ts';

/** Answers with the path that it is given; dies of "die", and never answers "hang". */
const PROGRAM = `
module.exports = ({ path }) => {
  if (path === 'die') setImmediate(() => { throw new Error('out of memory'); });
  if (path === 'leave') process.exit(3);
  if (path !== 'hang' && path !== 'die') return { ok: false, code: null, message: path };
  return new Promise(() => setInterval(() => {}, 1000));
};`;

let directory = '';
beforeAll(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'quorate-threads-'));
  await writeFile(path.join(directory, 'program.cjs'), PROGRAM);
});
afterAll(() => rm(directory, { recursive: true }));

/** Threads that start as long as `allowed` is positive. */
function pool(maxThreads: number, allowed: number) {
  const started: Piscina[] = [];
  const threads = new ThreadScheduler(() => {
    if (started.length >= allowed) throw new Error('no more threads');
    const filename = path.join(directory, 'program.cjs');
    const idleTimeout = Number.POSITIVE_INFINITY;
    const thread = new Piscina({ filename, minThreads: 1, maxThreads: 1, idleTimeout });
    started.push(thread);
    return thread;
  }, maxThreads);
  open.push(threads);
  const run = (name: string, signal?: AbortSignal) => {
    const job: ThreadJob = { task: { kind: 'checksum', path: name }, transferList: [], signal };
    return threads.run(job).then((outcome) => !outcome.ok && outcome.message);
  };
  return { threads, started, run };
}

const open: ThreadScheduler[] = [];
afterEach(() => Promise.all(open.splice(0).map((threads) => threads.close())));

describe('ThreadScheduler', () => {
  it('runs jobs beside each other, lets the rest wait, and uses a thread again', async () => {
    const { run, started } = pool(2, 2);
    expect(await Promise.all(['a', 'b', 'c', 'd'].map((name) => run(name)))).toEqual([
      'a',
      'b',
      'c',
      'd',
    ]);
    expect(started).toHaveLength(2);
  });

  it('fails only the job for which no thread can start', async () => {
    const { run } = pool(3, 1);
    const first = run('a');
    await expect(run('b')).rejects.toThrow('no more threads');
    expect(await first).toBe('a');
    expect(await run('c')).toBe('c');
  });

  it.each([
    ['die', 'out of memory'],
    ['leave', 'worker exited with code: 3'],
  ])('fails the job of a thread that ends, and serves the next: %s', async (name, message) => {
    const { run } = pool(1, 2);
    const [bad, next] = [run(name), run('next')];
    await expect(bad).rejects.toThrow(message);
    expect(await next).toBe('next');
  });

  it('fails what waits for a thread that cannot start any more', async () => {
    const { run } = pool(1, 1);
    const [bad, next] = [run('die'), run('next')];
    next.catch(() => {});
    await expect(bad).rejects.toThrow('out of memory');
    await expect(next).rejects.toThrow('no more threads');
  });

  it('ends the thread of an aborted job, and takes one that waits out of the queue', async () => {
    const { run } = pool(1, 2);
    const [running, waiting] = [new AbortController(), new AbortController()];
    const jobs = [run('hang', running.signal), run('hang', waiting.signal)];
    const outcomes = Promise.allSettled(jobs);
    waiting.abort(new Error('no longer wanted'));
    running.abort(new Error('given up'));
    expect(await outcomes).toMatchObject([
      { reason: { message: 'given up' } },
      { reason: { message: 'no longer wanted' } },
    ]);
    expect(await run('next')).toBe('next');
    await expect(run('late', waiting.signal)).rejects.toThrow('no longer wanted');
  });

  it('fails what is under way and what waits when it closes', async () => {
    const { run, threads } = pool(1, 1);
    const outcomes = Promise.allSettled([run('hang'), run('wait')]);
    await threads.close();
    const closed = { reason: { message: 'its pool is closed' } };
    expect(await outcomes).toMatchObject([closed, closed]);
  });
});
