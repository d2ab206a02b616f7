/** What the jobs of `singleton` and `whileLeader` have in common. */

import type { MaybePromise } from '../../index.ts';
import { invalidArgument, throwInvalid } from '../../internal/checks.ts';

/** Throws `ERR_INVALID_ARGUMENT` unless calling `job` runs it. */
export function assertJob(job: unknown, name = 'job'): void {
  if (typeof job !== 'function') throwInvalid(name, 'a function', job);
  // Calling a generator function runs none of its body, yet the job would count as done.
  if (/GeneratorFunction$/.test(Object(job)[Symbol.toStringTag] ?? '')) {
    throw invalidArgument(`${name} must be a plain or async function, got a generator function`);
  }
}

/**
 * Runs a job once. Returns `null` if it was aborted, and so has to run again.
 *
 * @param isFailure true for an error that must be thrown even after an abort
 */
export async function runJob<T>(
  signal: AbortSignal,
  job: () => MaybePromise<T>,
  isFailure?: (error: unknown, signal: AbortSignal) => boolean,
): Promise<{ readonly result: T } | null> {
  try {
    const result = await job();
    return signal.aborted ? null : { result };
  } catch (error) {
    // A job that forwards its signal typically throws when aborted.
    if (signal.aborted && !isFailure?.(error, signal)) return null;
    throw error;
  }
}
