/**
 * Gives each failed call its own error. Inside the library, one error object can fail many calls.
 * Web frameworks and error reporters write a request's data to the errors that they handle, so such
 * an object must not reach two callers.
 */

import { RaftError, type RaftErrorCode } from './raft-error.ts';

interface Sentinel {
  readonly code: RaftErrorCode;
  readonly create: () => RaftError;
}

const sentinels = new Map<unknown, Sentinel>();

/**
 * Creates an error without stack frames. They would not point at the call that failed, and
 * capturing them would triple the cost of a rejection.
 */
function withoutFrames(create: () => RaftError): RaftError {
  const limit: unknown = Reflect.get(Error, 'stackTraceLimit');
  // Unlike an assignment, this does not throw under `--frozen-intrinsics`.
  Reflect.set(Error, 'stackTraceLimit', 0);
  const error = create();
  Reflect.set(Error, 'stackTraceLimit', limit);
  return error;
}

/**
 * Creates an error that is shared and compared by identity. It must not be frozen, because loggers
 * write to the errors that they handle.
 */
export function sentinel(create: () => RaftError): RaftError {
  const error = withoutFrames(create);
  sentinels.set(error, { code: error.code, create });
  return error;
}

/** Returns a sentinel's original code, even if it was overwritten; `undefined` for other values. */
export function sentinelCode(error: unknown): RaftErrorCode | undefined {
  return sentinels.get(error)?.code;
}

const thrownByCallbacks = new WeakSet<RaftError>();

/** Marks what a caller's own callback has thrown, so that {@link ownError} hands it back as is. */
export function thrownByCallback<Thrown>(error: Thrown): Thrown {
  if (error instanceof RaftError && !sentinels.has(error)) thrownByCallbacks.add(error);
  return error;
}

/**
 * Returns a copy of a `RaftError` and of its causes, for one caller. Any other value belongs to the
 * application, which may compare it by identity, and is returned unchanged.
 */
export function ownError<Thrown>(error: Thrown): Thrown | RaftError {
  if (!(error instanceof RaftError) || thrownByCallbacks.has(error)) return error;
  const known = sentinels.get(error);
  if (known !== undefined) return withoutFrames(known.create);
  const options = 'cause' in error ? { cause: ownError(error.cause) } : undefined;
  const copy = withoutFrames(() => new RaftError(error.code, error.message, options));
  if (error.stack !== undefined) copy.stack = error.stack;
  return Object.assign(Object.setPrototypeOf(copy, Object.getPrototypeOf(error)), error);
}
