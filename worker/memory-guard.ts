import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import process from 'node:process';
import type { Clock } from '../internal/time/clock.ts';
import { sleep } from '../internal/time/wait.ts';
import { MemoryLimitError } from '../raft/ports/snapshot-builder.ts';

const POLL_MS = 10;
/** The rest is for the kernel, and for what the thread allocates until it has stopped. */
const MAX_SHARE = 0.9;
/** Node.js 24 and 26 keep the heap of a stopped thread for at least 8 seconds. */
const RELEASE_MS = 10_000;

/** A reading of the process's memory. */
export interface MemoryReading {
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

/** Stops a snapshot worker's thread before the kernel kills the process for exceeding its limit. */
export class MemoryGuard {
  /** See `SnapshotBuilder.memoryReleased`. */
  released: Promise<void> = Promise.resolve();
  readonly #terminate: (reason: Error) => Promise<void>;
  readonly #clock: Clock;
  readonly #read: () => MemoryReading | null;
  readonly #closed = new AbortController();

  constructor(terminate: (reason: Error) => Promise<void>, clock: Clock, read = readMemory) {
    this.#terminate = terminate;
    this.#clock = clock;
    this.#read = read;
  }

  /** Watches the process's memory until `build` settles. */
  async watch<T>(build: Promise<T>): Promise<T> {
    const check = (): void => {
      const memory = this.#read();
      if (memory !== null && memory.usedBytes >= MAX_SHARE * memory.limitBytes) {
        this.released = this.#stopThread(memory);
      } else {
        timer = this.#clock.setTimer(POLL_MS, check);
      }
    };
    let timer = this.#clock.setTimer(POLL_MS, check);
    try {
      return await build;
    } finally {
      timer.cancel();
    }
  }

  /** Ends the wait for the thread's memory. */
  close(): void {
    this.#closed.abort();
  }

  async #stopThread({ limitBytes }: MemoryReading): Promise<void> {
    await this.#terminate(new MemoryLimitError(limitBytes));
    await sleep(this.#clock, RELEASE_MS, this.#closed.signal);
  }
}
