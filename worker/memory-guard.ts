import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import process from 'node:process';
import { type Clock, systemClock } from '../internal/time/clock.ts';
import { MemoryLimitError } from '../raft/ports/snapshot-builder.ts';

const POLL_MS = 10;
/** The rest is for the kernel, and for what the thread allocates until it has stopped. */
const MAX_SHARE = 0.9;

/** A reading of the process's memory. */
interface MemoryReading {
  readonly usedBytes: number;
  readonly limitBytes: number;
}

/**
 * Counts only anonymous memory, because the kernel can reclaim mapped files, such as LMDB's. Returns
 * `null` without `/proc`, where Node.js cannot tell the two apart.
 */
export function readMemory(): MemoryReading | null {
  try {
    const anonymous = /^RssAnon:\s*(\d+) kB/m.exec(readFileSync('/proc/self/status', 'latin1'));
    // Without a limit, constrainedMemory() returns 0, undefined or a huge number.
    const limitBytes = Math.min(process.constrainedMemory() || totalmem(), totalmem());
    return anonymous && { usedBytes: 1024 * Number(anonymous[1]), limitBytes };
  } catch {
    return null;
  }
}

/** Calls `stop` if the process nears its memory limit before `build` settles. */
export async function watchMemory<T>(
  build: Promise<T>,
  stop: (reason: Error) => unknown,
  clock: Clock = systemClock,
  read = readMemory,
): Promise<T> {
  const check = (): void => {
    const memory = read();
    const isNearLimit = memory !== null && memory.usedBytes >= MAX_SHARE * memory.limitBytes;
    if (isNearLimit) stop(new MemoryLimitError(memory.limitBytes));
    else timer = clock.setTimer(POLL_MS, check);
  };
  let timer = clock.setTimer(POLL_MS, check);
  try {
    return await build;
  } finally {
    timer.cancel();
  }
}
