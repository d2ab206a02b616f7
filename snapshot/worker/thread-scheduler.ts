import type { Transferable } from 'node:worker_threads';
import type { Piscina } from 'piscina';
import { isError } from '../../internal/shapes.ts';
import { asError } from '../../raft/errors.ts';
import type { Task, TaskOutcome } from './tasks.ts';

/** An idle thread ends after this time. */
const IDLE_MS = 2_000;

/** A task, and what its thread needs. */
export interface ThreadJob {
  readonly task: Task;
  readonly transferList: Transferable[];
  /** Aborting it ends the thread, or removes the job from the queue. */
  readonly signal?: AbortSignal | undefined;
}

interface QueuedJob extends ThreadJob {
  /** Settles the caller's promise, once. */
  readonly settle: (outcome: TaskOutcome | Error) => void;
}

/**
 * Runs each job on a thread of its own; further jobs wait. Each thread is a piscina pool of size
 * one. If a thread cannot be started, creating that pool throws and only its job fails. A larger
 * pool would lose the job, and a late rejection would end the process.
 */
export class ThreadScheduler {
  readonly #startThread: () => Piscina;
  readonly #maxThreads: number;
  readonly #idle = new Map<Piscina, NodeJS.Timeout>();
  readonly #busy = new Map<Piscina, QueuedJob>();
  readonly #waiting: QueuedJob[] = [];

  constructor(startThread: () => Piscina, maxThreads: number) {
    this.#startThread = startThread;
    this.#maxThreads = maxThreads;
  }

  /** Rejects with the reason when the thread cannot start or dies, or when `signal` is aborted. */
  run(job: ThreadJob): Promise<TaskOutcome> {
    return new Promise((resolve, reject) => {
      const { signal } = job;
      if (signal?.aborted) throw asError(signal.reason);
      const settle = (outcome: TaskOutcome | Error): void => {
        signal?.removeEventListener('abort', abort);
        if (isError(outcome)) reject(outcome);
        else resolve(outcome);
      };
      const queued = { ...job, settle };
      const abort = () => this.#abort(queued, asError(signal?.reason));
      signal?.addEventListener('abort', abort);
      this.#waiting.push(queued);
      this.#startNext();
    });
  }

  /** Ends all threads; resolves when they have ended. Queued and running jobs reject. */
  async close(): Promise<void> {
    const error = new Error('its pool is closed');
    for (const { settle } of this.#waiting.splice(0)) settle(error);
    const threads = [...this.#idle.keys(), ...this.#busy.keys()];
    await Promise.all(threads.map((thread) => this.#end(thread, error)));
  }

  #startNext(): void {
    while (this.#busy.size < this.#maxThreads) {
      const job = this.#waiting.shift();
      if (job === undefined) return;
      try {
        const thread = this.#takeIdle() ?? this.#start();
        this.#busy.set(thread, job);
        thread.run(job.task, { transferList: job.transferList }).then(
          (outcome: TaskOutcome) => this.#done(thread, job, outcome),
          (error: unknown) => this.#end(thread, asError(error)),
        );
      } catch (thrown) {
        job.settle(asError(thrown));
      }
    }
  }

  #takeIdle(): Piscina | undefined {
    for (const [thread, timer] of this.#idle) {
      clearTimeout(timer);
      this.#idle.delete(thread);
      return thread;
    }
    return undefined;
  }

  #start(): Piscina {
    const thread = this.#startThread();
    // A thread that ends is not replaced: an error in doing so would be unhandled.
    thread.options.minThreads = 0;
    thread.on('error', (error) => void this.#end(thread, asError(error)));
    thread.on('workerDestroy', () => {
      // Its job fails by itself, with the cause.
      if (this.#idle.has(thread)) void this.#end(thread, new Error('it has ended'));
    });
    return thread;
  }

  #done(thread: Piscina, job: QueuedJob, outcome: TaskOutcome): void {
    job.settle(outcome);
    if (this.#busy.get(thread) !== job) return;
    this.#busy.delete(thread);
    const end = () => void this.#end(thread, new Error('it was idle'));
    this.#idle.set(thread, setTimeout(end, IDLE_MS).unref());
    this.#startNext();
  }

  /** Ends a thread and fails its job; does nothing the second time. */
  async #end(thread: Piscina, error: Error): Promise<void> {
    const job = this.#busy.get(thread);
    const isKnown = this.#idle.has(thread) || job !== undefined;
    if (!isKnown) return;
    clearTimeout(this.#idle.get(thread));
    this.#idle.delete(thread);
    this.#busy.delete(thread);
    job?.settle(error);
    const ended = thread.destroy();
    this.#startNext();
    await ended;
  }

  #abort(job: QueuedJob, error: Error): void {
    const at = this.#waiting.indexOf(job);
    if (at >= 0) this.#waiting.splice(at, 1);
    job.settle(error);
    for (const [thread, running] of this.#busy) {
      if (running === job) void this.#end(thread, error);
    }
  }
}
