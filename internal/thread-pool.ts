import { RingBuffer } from './ring-buffer.ts';

/** The threads that libuv starts unless `UV_THREADPOOL_SIZE` names another number. */
const DEFAULT_THREADS = 4;

/** The size of the pool in which Node.js runs file operations, crypto and zlib; 0 in a page. */
export function poolThreads(): number {
  if (globalThis.process?.versions?.node === undefined) return 0;
  const size = globalThis.process.env['UV_THREADPOOL_SIZE'];
  return size === undefined ? DEFAULT_THREADS : Math.max(Number.parseInt(size, 10) || 1, 1);
}

/**
 * True if one thread can be left free for {@link probePool}. In a smaller pool, a write of the log
 * would then wait for the sync of a snapshot.
 */
export function canProbePool(): boolean {
  return poolThreads() >= DEFAULT_THREADS;
}

/** Calls `resume` when the pool has run a small task that needs no disk. */
export function probePool(resume: () => void): void {
  const ended = (): void => resume();
  crypto.subtle.digest('SHA-256', new Uint8Array(1)).then(ended, ended);
}

let running = 0;
const waiting = new RingBuffer<() => void>();

/**
 * Runs a file operation, in the order of the calls. Together they leave one thread of the pool
 * free. So a disk that hangs cannot fill the pool with them, and {@link probePool} tells such a
 * disk from a pool that other code has filled.
 */
export async function onDisk<T>(operation: () => PromiseLike<T>): Promise<T> {
  if (running < threadsForDisks()) running += 1;
  else await new Promise<void>((start) => waiting.push(start));
  try {
    return await operation();
  } finally {
    const next = waiting.shift();
    if (next === undefined) running -= 1;
    else next();
  }
}

let maxRunning: number | undefined;

/** Reads the environment once, as libuv does. */
function threadsForDisks(): number {
  maxRunning ??= canProbePool() ? poolThreads() - 1 : Number.POSITIVE_INFINITY;
  return maxRunning;
}
