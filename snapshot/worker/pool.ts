import { createRequire } from 'node:module';
import process from 'node:process';
import type { Transferable } from 'node:worker_threads';
import type { Piscina } from 'piscina';
import { checkObject } from '../../internal/checks.ts';
import { refuseBundle } from '../../internal/files/platform.ts';
import { RaftError, receivedError } from '../../internal/raft-error.ts';
import { optional, wholeNumber } from '../../internal/readers.ts';
import { asError } from '../../raft/errors.ts';
import type { StateFile } from '../file/state-file.ts';
import type { FileSummary, Task, TaskOutcome } from './tasks.ts';
import { ThreadScheduler } from './thread-scheduler.ts';

/** Enough for one snapshot being written and one being read, for two nodes in a process. */
const MAX_THREADS = 4;
/**
 * A thread at its limit gets 16 MiB more while Node ends it. If one collection moves more than that
 * out of the young heap, the process ends instead. A third of this size can be moved at once.
 */
const YOUNG_MIB = 24;

function startThread(Pool: typeof Piscina, maxHeapMiB: number | undefined): Piscina {
  const isProgramText = process.execArgv.some((flag) => flag.startsWith('--input-type'));
  return new Pool({
    // package.json names the thread's module, so it resolves from sources, build and package.
    filename: createRequire(import.meta.url).resolve('#snapshot-thread'),
    minThreads: 1,
    maxThreads: 1,
    idleTimeout: Number.POSITIVE_INFINITY,
    // With atomics, an idle thread blocks, and messages on its ports are not delivered.
    atomics: 'disabled',
    // A thread inherits the flags of the process; with `--input-type` it cannot load a file.
    ...(isProgramText && { execArgv: [] }),
    ...(maxHeapMiB !== undefined && {
      resourceLimits: { maxOldGenerationSizeMb: maxHeapMiB, maxYoungGenerationSizeMb: YOUNG_MIB },
    }),
  });
}

/** Options of the thread pool for snapshots. */
export interface SnapshotWorkersInit {
  /**
   * The maximum number of threads, 1 or more; further tasks wait. Threads start on demand. Default:
   * 4.
   */
  readonly maxThreads?: number;
  /**
   * Heap of a thread in MiB, 16 or more; one that needs more is ended, and its snapshot fails with
   * `ERR_SNAPSHOT_WORKER`. If Node cannot interrupt the thread, as in one huge allocation, it ends
   * the process. Default: what Node gives to a thread.
   */
  readonly maxHeapMiB?: number;
}

function failed(cause: Error): RaftError {
  const text = `the worker thread of a snapshot failed: ${cause.message}`;
  return new RaftError('ERR_SNAPSHOT_WORKER', text, { cause });
}

/** Errors of this package keep their codes; other errors become the cause. */
function errorOf({ code, message }: Extract<TaskOutcome, { ok: false }>): RaftError {
  if (code?.startsWith('ERR_') && code.includes('_SNAPSHOT')) {
    return receivedError(code, message);
  }
  if (code === 'ERR_INVALID_ARGUMENT') return new RaftError(code, message);
  return failed(Object.assign(new Error(message), code === null ? {} : { code }));
}

/**
 * A thread pool that encodes, decodes, writes and verifies snapshots. Idle threads end by
 * themselves and do not keep the process alive.
 */
export class SnapshotWorkers {
  readonly #maxThreads: number;
  readonly #maxHeapMiB: number | undefined;
  #threads: ThreadScheduler | undefined;
  #closed = false;

  /** Throws `ERR_INVALID_ARGUMENT` for a bad number. No thread is started before it is needed. */
  constructor(init: SnapshotWorkersInit = {}) {
    checkObject('init', 'an object', init);
    optional(wholeNumber(1))('maxThreads', init.maxThreads);
    optional(wholeNumber(16))('maxHeapMiB', init.maxHeapMiB);
    this.#maxThreads = init.maxThreads ?? MAX_THREADS;
    this.#maxHeapMiB = init.maxHeapMiB;
  }

  /** @internal Length and CRC-64 of a whole file. Rejects with `ERR_SNAPSHOT_WORKER`. */
  checksumOf(path: string): Promise<Omit<StateFile, 'path'>> {
    return this.run({ kind: 'checksum', path });
  }

  /**
   * Runs a task on a thread. Aborting `signal` ends the thread.
   *
   * @internal
   */
  async run(
    task: Task,
    transferList: Transferable[] = [],
    signal?: AbortSignal,
  ): Promise<FileSummary> {
    let outcome: TaskOutcome;
    try {
      refuseBundle();
      // Loaded on first use: in a bundle the import itself fails, with an error that has no advice.
      const { Piscina } = await import('piscina');
      if (this.#closed) throw new Error('its pool is closed');
      const start = () => startThread(Piscina, this.#maxHeapMiB);
      this.#threads ??= new ThreadScheduler(start, this.#maxThreads);
      outcome = await this.#threads.run({ task, transferList, signal });
    } catch (thrown) {
      if (signal?.aborted) throw asError(signal.reason);
      throw failed(asError(thrown));
    }
    if (outcome.ok) return outcome.file;
    throw errorOf(outcome);
  }

  /**
   * Ends all threads; resolves when they have ended. Running and later tasks fail with
   * `ERR_SNAPSHOT_WORKER`.
   */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#threads?.close();
  }
}

let shared: SnapshotWorkers | undefined;

/** The pool that the whole process shares by default. */
export function sharedWorkers(): SnapshotWorkers {
  shared ??= new SnapshotWorkers();
  return shared;
}
