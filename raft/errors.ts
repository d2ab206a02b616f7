import { asError } from '../internal/checks.ts';
import { sentinel, sentinelCode } from '../internal/own-error.ts';
import { RaftError, type RaftErrorCode } from '../internal/raft-error.ts';
import { QUORATE } from '../internal/text.ts';
import { isError } from '../internal/type-guards.ts';
import * as errors from './call-errors.ts';

// The node fails requests with these shared instances, and a future gives its caller a new one.
// Test the result of a future with `instanceof`, never by identity.
export const ErrNotLeader = sentinel(() => new errors.ErrNotLeader());
export const ErrNotVoter = sentinel(() => new errors.ErrNotVoter());
export const ErrLeadershipLost = sentinel(() => new errors.ErrLeadershipLost());
export const ErrAbortedByRestore = sentinel(() => new errors.ErrAbortedByRestore());
export const ErrRaftShutdown = sentinel(() => new errors.ErrRaftShutdown());
export const ErrEnqueueTimeout = sentinel(() => new errors.ErrEnqueueTimeout());
export const ErrNothingNewToSnapshot = sentinel(() => new errors.ErrNothingNewToSnapshot());
export const ErrUnsupportedProtocol = sentinel(() => new errors.ErrUnsupportedProtocol());
export const ErrCantBootstrap = sentinel(() => new errors.ErrCantBootstrap());
export const ErrLeadershipTransferInProgress = sentinel(
  () => new errors.ErrLeadershipTransferInProgress(),
);
export const ErrIncompatibleLogStore = sentinel(() => new errors.ErrIncompatibleLogStore());

// Custom stores and transports throw these, and the node compares them by identity.

/** The transport was closed. Go: `ErrTransportShutdown`. */
export const ErrTransportShutdown = sentinel(
  () => new RaftError('ERR_TRANSPORT_SHUTDOWN', 'transport shutdown'),
);
/** The pipeline was closed. Go: `ErrPipelineShutdown`. */
export const ErrPipelineShutdown = sentinel(
  () => new RaftError('ERR_PIPELINE_SHUTDOWN', 'append pipeline closed'),
);
/** The entry is not in the log store. Go: `ErrLogNotFound`. */
export const ErrLogNotFound = sentinel(() => new RaftError('ERR_LOG_NOT_FOUND', 'log not found'));
/**
 * The transport does not support pipelines; replication sends one request at a time. Go:
 * `ErrPipelineReplicationNotSupported`.
 */
export const ErrPipelineReplicationNotSupported = sentinel(
  () =>
    new RaftError('ERR_PIPELINE_REPLICATION_NOT_SUPPORTED', 'pipeline replication not supported'),
);
/** The key is not in the stable store. Throwing this is optional (Go: "not found"). */
export const ErrKeyNotFound = sentinel(() => new RaftError('ERR_KEY_NOT_FOUND', 'not found'));

/** True if the error reports a missing key. A store may return a zero value instead. */
export function isKeyNotFound(error: unknown): boolean {
  return error === ErrKeyNotFound || (isError(error) && error.message === 'not found');
}

const CORRUPTION_CODES: ReadonlySet<string> = new Set<RaftErrorCode>([
  'ERR_STORE_CORRUPT',
  'ERR_STORE_VERSION',
  'ERR_SNAPSHOT_CORRUPT',
  'ERR_MALFORMED_SNAPSHOT_META',
]);

/** True if the error reports corrupt data in a store. */
export function isCorruptionError(error: unknown): error is RaftError {
  return error instanceof RaftError && CORRUPTION_CODES.has(error.code);
}

/** Advice to operators after {@link isCorruptionError}, appended to the error message. */
export const CORRUPTION_ADVICE = `stop this node and run "${QUORATE} verify" on its data directory`;

/** Ends every message that can lead to starting a server without its data. */
export const NEW_ID_HINT =
  'A Raft node that lost its data may keep its ID within limits, but needs a new ID and a new ' +
  'address if a Go server could still run, even a removed one; see ' +
  'docs/operations/disaster-recovery.md#give-a-raft-node-a-new-id';

export { asError };

/**
 * Returns an error's `code`, or an empty string if it has none. A sentinel keeps its original code
 * even if the application has overwritten the property, for example with a gRPC status.
 */
export function codeOf(error: unknown): string {
  return sentinelCode(error) ?? (isError(error) && 'code' in error ? String(error.code) : '');
}

/** The Node.js error codes that the library checks for. */
type SystemErrorCode = 'ECONNRESET' | 'EPIPE' | 'ENOENT' | 'ENOTFOUND';

/** True if an error has this code. Unlike with {@link codeOf}, the compiler checks the spelling. */
export function hasCode(error: unknown, code: RaftErrorCode | SystemErrorCode): boolean {
  return codeOf(error) === code;
}

/**
 * True if the error or one of its causes has one of the codes. For an `AggregateError`, all of its
 * errors must match.
 */
export function hasCause(error: unknown, codes: readonly string[]): boolean {
  if (!isError(error)) return false;
  // A sentinel has no cause, unless the application attached one while handling another failure.
  if (sentinelCode(error) !== undefined) return codes.includes(codeOf(error));
  const parts: unknown[] = 'errors' in error && Array.isArray(error.errors) ? error.errors : [];
  if (parts.length > 0) return parts.every((part) => hasCause(part, codes));
  return codes.includes(codeOf(error)) || hasCause(error.cause, codes);
}

/** Wraps `thrown` in a `RaftError` whose message is prefixed with `failure`. */
export function wrapError(code: RaftErrorCode, failure: string, thrown: unknown): RaftError {
  const cause = asError(thrown);
  return new RaftError(code, `${failure}: ${cause.message}`, { cause });
}

/** Runs one step of a longer operation, and wraps any error with {@link wrapError}. */
export async function performStep<T>(
  code: RaftErrorCode,
  failure: string,
  work: () => T | PromiseLike<T>,
): Promise<T> {
  try {
    return await work();
  } catch (thrown) {
    throw wrapError(code, failure, thrown);
  }
}

/**
 * Throws a state machine's return value if it is an error. Code that was ported from Go often
 * returns errors instead of throwing them.
 */
export function throwIfError(returned: unknown): void {
  if (isError(returned)) throw returned;
}
