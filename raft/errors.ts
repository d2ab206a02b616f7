import { asError } from '../internal/checks.ts';
import { RaftError, type RaftErrorCode } from '../internal/raft-error.ts';
import { QUORATE } from '../internal/text.ts';
import { isError } from '../internal/type-guards.ts';

/** The original code of each sentinel error. See {@link codeOf}. */
const sentinelCodes = new Map<unknown, RaftErrorCode>();

/**
 * Creates an error that all callers share and compare by identity. It must not be frozen, because
 * loggers and frameworks write to the errors that they handle.
 */
function sentinel(code: RaftErrorCode, message: string): RaftError {
  const error = new RaftError(code, message);
  // The captured frames would point at the import of this module, not at the call that failed.
  error.stack = `${error.name}: ${message}`;
  sentinelCodes.set(error, code);
  return error;
}

/** The operation is not allowed on the leader. Go: `ErrLeader`. */
export const ErrLeader = sentinel('ERR_LEADER', 'node is the leader');
/** Only the leader can do this; see `leaderWithID()`. Nothing was appended. Go: `ErrNotLeader`. */
export const ErrNotLeader = sentinel('ERR_NOT_LEADER', 'node is not the leader');
/** The node is not a voter in the configuration. Go: `ErrNotVoter`. */
export const ErrNotVoter = sentinel('ERR_NOT_VOTER', 'node is not a voter');
/**
 * The node lost leadership while the entry was in flight; it may still commit. Go:
 * `ErrLeadershipLost`.
 */
export const ErrLeadershipLost = sentinel(
  'ERR_LEADERSHIP_LOST',
  'leadership lost while committing log',
);
/**
 * A user restore replaced the state while the entry was queued or in flight. Go:
 * `ErrAbortedByRestore`.
 */
export const ErrAbortedByRestore = sentinel(
  'ERR_ABORTED_BY_RESTORE',
  'snapshot restored while committing log',
);
/** The node has been shut down. Go: `ErrRaftShutdown`. */
export const ErrRaftShutdown = sentinel('ERR_RAFT_SHUTDOWN', 'raft is already shutdown');
/**
 * The operation waited too long in the queue, or the queue is full; nothing was appended. Go:
 * `ErrEnqueueTimeout`.
 */
export const ErrEnqueueTimeout = sentinel('ERR_ENQUEUE_TIMEOUT', 'timed out enqueuing operation');
/**
 * No command was applied since the node started, so there is nothing to snapshot.
 * Go: `ErrNothingNewToSnapshot`.
 */
export const ErrNothingNewToSnapshot = sentinel(
  'ERR_NOTHING_NEW_TO_SNAPSHOT',
  'nothing new to snapshot',
);
/** The protocol version does not support the operation. Go: `ErrUnsupportedProtocol`. */
export const ErrUnsupportedProtocol = sentinel(
  'ERR_UNSUPPORTED_PROTOCOL',
  'operation not supported with current protocol version',
);
/** The node already has state, so it cannot be bootstrapped. Go: `ErrCantBootstrap`. */
export const ErrCantBootstrap = sentinel(
  'ERR_CANT_BOOTSTRAP',
  'bootstrap only works on new clusters',
);
/**
 * A leadership transfer is in progress. Nothing was appended, so it is safe to retry.
 * Go: `ErrLeadershipTransferInProgress`.
 */
export const ErrLeadershipTransferInProgress = sentinel(
  'ERR_LEADERSHIP_TRANSFER_IN_PROGRESS',
  'leadership transfer in progress',
);
/** The transport was closed. Go: `ErrTransportShutdown`. */
export const ErrTransportShutdown = sentinel('ERR_TRANSPORT_SHUTDOWN', 'transport shutdown');
/** The pipeline was closed. Go: `ErrPipelineShutdown`. */
export const ErrPipelineShutdown = sentinel('ERR_PIPELINE_SHUTDOWN', 'append pipeline closed');
/** The entry is not in the log store. Go: `ErrLogNotFound`. */
export const ErrLogNotFound = sentinel('ERR_LOG_NOT_FOUND', 'log not found');
/**
 * `Config.restoreCommittedLogs` is set, but the log store does not track the commit index. Go:
 * `ErrIncompatibleLogStore`, added after v1.7.3.
 */
export const ErrIncompatibleLogStore = sentinel(
  'ERR_INCOMPATIBLE_LOG_STORE',
  'log store does not implement some required methods or malformed',
);
/**
 * The transport does not support pipelines; replication sends one request at a time. Go:
 * `ErrPipelineReplicationNotSupported`.
 */
export const ErrPipelineReplicationNotSupported = sentinel(
  'ERR_PIPELINE_REPLICATION_NOT_SUPPORTED',
  'pipeline replication not supported',
);

/** The key is not in the stable store. Throwing this is optional (Go: "not found"). */
export const ErrKeyNotFound = sentinel('ERR_KEY_NOT_FOUND', 'not found');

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
  'A Raft node that lost its data needs a new ID; see ' +
  'docs/operations/disaster-recovery.md#give-a-raft-node-a-new-id';

export { asError };

/**
 * Returns an error's `code`, or an empty string if it has none. A sentinel keeps its original code
 * even if the application has overwritten the property, for example with a gRPC status.
 */
export function codeOf(error: unknown): string {
  return sentinelCodes.get(error) ?? (isError(error) && 'code' in error ? String(error.code) : '');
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
  if (sentinelCodes.has(error)) return codes.includes(codeOf(error));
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
