import { createRequire } from 'node:module';
import process from 'node:process';
import type { Transferable } from 'node:worker_threads';
import type { Piscina } from 'piscina';
import { asError } from './checks.ts';

/**
 * Keeps a thread that runs out of memory from aborting the whole process. Node gives such a thread
 * another 16 MiB while terminating it, and aborts if one minor garbage collection moves more than
 * that to the old generation. A collection moves at most a third of the young generation.
 */
const YOUNG_GENERATION_MIB = 24;

/** The placeholder failure, used until piscina reports a more specific cause. */
const EXITED = new Error('the worker thread has exited');

/**
 * Finds the entry points, which are listed under `imports` in package.json. Each call has a literal
 * argument, so that file tracers such as the one in Next.js include the file.
 */
const ENTRY_POINTS = {
  checksum: () => createRequire(import.meta.url).resolve('#checksum-thread'),
  fsm: () => createRequire(import.meta.url).resolve('#worker-thread'),
};

/** The functions that a thread's entry point exports. */
type TaskFunctions<Tasks> = Record<keyof Tasks, (input: never) => Promise<unknown>>;

interface ThreadOptions {
  readonly entry: keyof typeof ENTRY_POINTS;
  readonly concurrentTasks: number;
  readonly maxHeapMiB?: number | undefined;
}

/**
 * A piscina pool with a single thread that is never replaced. A replacement would import the FSM
 * module again, possibly after a deployment has changed it. piscina also raises an uncaught error
 * if it cannot start a replacement. An idle thread does not keep the process alive.
 */
export class WorkerThread<Tasks extends TaskFunctions<Tasks>> {
  readonly #pool: Piscina;
  #failure: Error | null = null;
  #terminated: Promise<void> | null = null;
  readonly #stopped = Promise.withResolvers<Error>();
  /** Resolves with {@link WorkerThread.failure} once the thread has stopped. Never rejects. */
  readonly stopped = this.#stopped.promise;

  private constructor(pool: Piscina) {
    this.#pool = pool;
    // piscina has no option to disable respawning, but it only respawns up to `minThreads`. The pool
    // is created with a minimum of 1, so that its thread starts immediately. The test "does not
    // replace a thread that exits while idle" fails if piscina stops honoring this change.
    pool.options.minThreads = 0;
    pool.on('error', (error) => void this.terminate(asError(error)));
    // Deferred, because piscina reports the cause only after this event.
    pool.on('workerDestroy', () => {
      void Promise.resolve().then(() => this.terminate(EXITED));
    });
  }

  /** Rejects if the runtime cannot create a thread. */
  static async start<Tasks extends TaskFunctions<Tasks>>({
    entry,
    concurrentTasks,
    maxHeapMiB,
  }: ThreadOptions): Promise<WorkerThread<Tasks>> {
    // Import lazily. In a bundle, a static import would fail before `assertNotBundled` could report
    // a clear error.
    const { Piscina } = await import('piscina');
    const hasInputType = process.execArgv.some((flag) => flag.startsWith('--input-type'));
    const pool = new Piscina({
      filename: ENTRY_POINTS[entry](),
      minThreads: 1,
      maxThreads: 1,
      concurrentTasksPerWorker: concurrentTasks,
      idleTimeout: Number.POSITIVE_INFINITY,
      // With atomics, an idle thread blocks its event loop.
      atomics: 'disabled',
      // A thread inherits the process's flags, and cannot load a file under `--input-type`.
      ...(hasInputType && { execArgv: [] }),
      recordTiming: false,
      resourceLimits: {
        maxYoungGenerationSizeMb: YOUNG_GENERATION_MIB,
        ...(maxHeapMiB !== undefined && { maxOldGenerationSizeMb: maxHeapMiB }),
      },
    });
    return new WorkerThread(pool);
  }

  /** The reason why the thread stopped, or `null` while it is running. */
  get failure(): Error | null {
    return this.#failure;
  }

  /** Calls a function of the entry point. Rejects if the function throws or the thread stops. */
  run<Name extends keyof Tasks & string>(
    name: Name,
    input: Parameters<Tasks[Name]>[0],
    transferList: Transferable[] = [],
  ): Promise<Awaited<ReturnType<Tasks[Name]>>> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    // @ts-expect-error Piscina infers the type of the list from the wrong overload of `postMessage`.
    return this.#pool.run(input, { name, transferList }).catch((error: unknown) => {
      if (this.#failure === EXITED) this.#failure = asError(error);
      throw error;
    });
  }

  /** Stops the thread, even in the middle of synchronous code. Never rejects. */
  terminate(reason = new Error('the worker thread was terminated')): Promise<void> {
    this.#failure ??= reason;
    this.#terminated ??= this.#pool
      .destroy()
      .then(() => this.#stopped.resolve(this.#failure ?? reason));
    return this.#terminated;
  }
}
