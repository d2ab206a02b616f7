import { readFileSync } from 'node:fs';
import os from 'node:os';
import { dirname } from 'node:path';
import process from 'node:process';
import { type Clock, systemClock } from '../internal/time/clock.ts';
import { MemoryLimitError } from '../raft/ports/snapshot-builder.ts';

const POLL_MS = 10;
/** The rest is for the kernel, and for what the thread allocates until it has stopped. */
const MAX_SHARE = 0.9;
/** On cgroup v1, this includes the ancestors that a container cannot see. */
const V1_LIMIT = /^hierarchical_memory_limit (\d+)/m;

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/**
 * Returns the lowest hard limit of the process's cgroup and its ancestors, or the machine's memory.
 * `process.constrainedMemory()` ignores the ancestors, and can return a soft limit.
 */
export function readLimitBytes(read = readText): number {
  const groups = read('/proc/self/cgroup');
  const v1Path = /^\d+:memory:(\/.*)/m.exec(groups)?.[1];
  const limitAt = (path: string): string =>
    v1Path === undefined
      ? read(`/sys/fs/cgroup${path}/memory.max`)
      : (V1_LIMIT.exec(read(`/sys/fs/cgroup/memory${path}/memory.stat`))?.[1] ?? '');
  let path = v1Path ?? /^0::(\/.*)/m.exec(groups)?.[1] ?? '/';
  const limits = [limitAt(path)];
  while (path !== '/') {
    path = dirname(path);
    limits.push(limitAt(path));
  }
  if (limits.join('') === '') limits.push(String(process.constrainedMemory()));
  // Without a limit, the value is `max`, 0, undefined or a huge number.
  return Math.min(os.totalmem(), ...limits.map((text) => Number(text) || Infinity));
}

/**
 * Counts only anonymous memory, because the kernel can reclaim mapped files, such as LMDB's. Returns
 * 0 without `/proc`, where Node.js cannot tell the two apart.
 */
function readUsedBytes(): number {
  return 1024 * Number(/^RssAnon:\s*(\d+) kB/m.exec(readText('/proc/self/status'))?.[1] ?? 0);
}

/**
 * Calls `stop` if the process nears its memory limit before `build` settles.
 *
 * This is a best effort, and needs no further mechanisms: only the documented budgets, which peak
 * at 83%, are a promise. One uninterruptible call can still exceed the limit. The node cannot
 * predict whether a build will fit, because it cannot tell the state from the application's other
 * memory. A heap limit would exclude buffers, and exceeding it can abort the process.
 */
export async function watchMemory<T>(
  build: Promise<T>,
  stop: (reason: Error) => unknown,
  clock: Clock = systemClock,
  readUsed = readUsedBytes,
  limitBytes = readLimitBytes(),
): Promise<T> {
  const check = (): void => {
    if (readUsed() >= MAX_SHARE * limitBytes) stop(new MemoryLimitError(limitBytes));
    else timer = clock.setTimer(POLL_MS, check);
  };
  let timer = clock.setTimer(POLL_MS, check);
  try {
    return await build;
  } finally {
    timer.cancel();
  }
}
