import { RaftError } from '../../internal/raft-error.ts';
import { asError } from '../../raft/errors.ts';
import { PipeClosedError } from './pipe.ts';
import type { FileSummary } from './tasks.ts';

/** Aborted by any of several signals, or directly. */
export class Cancellation {
  readonly #controller = new AbortController();
  readonly #signals: readonly AbortSignal[];

  constructor(...signals: readonly (AbortSignal | undefined)[]) {
    this.#signals = signals.filter((signal) => signal !== undefined);
    for (const signal of this.#signals) {
      if (signal.aborted) this.cancel();
      signal.addEventListener('abort', this.cancel);
    }
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  readonly cancel = (): void => {
    this.#controller.abort(new RaftError('ERR_SNAPSHOT_CANCELLED', 'the snapshot was cancelled'));
  };

  /** Removes its listeners. */
  forget(): void {
    for (const signal of this.#signals) signal.removeEventListener('abort', this.cancel);
  }
}

/** One task of a worker thread, and the main thread's part in it. */
export interface RunningTask {
  readonly cancellation: Cancellation;
  /** The result of the worker. */
  readonly task: Promise<FileSummary>;
  /** The main thread's work: sending input and receiving output. */
  readonly work: readonly Promise<void>[];
  /** The main thread's ends of its pipes. */
  readonly pipes: readonly { close(): void }[];
}

/**
 * Resolves with the worker's result when the worker and all work on the main thread have ended. If
 * one of them fails, cancels the others, waits for them and rejects with the first error.
 */
export async function finish({
  cancellation,
  task,
  work,
  pipes,
}: RunningTask): Promise<FileSummary> {
  // A closed pipe is only a consequence: the task has the cause.
  const causes = work.map((one) =>
    one.catch(async (thrown: unknown) => {
      if (thrown instanceof PipeClosedError) await task;
      throw thrown;
    }),
  );
  try {
    await Promise.all([task, ...causes]);
    return await task;
  } catch (thrown) {
    cancellation.cancel();
    for (const pipe of pipes) pipe.close();
    await Promise.allSettled([task, ...causes]);
    throw asError(thrown);
  } finally {
    for (const pipe of pipes) pipe.close();
    cancellation.forget();
  }
}
