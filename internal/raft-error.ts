/**
 * Why a call failed or a node stopped: the `code` of a {@link RaftError}.
 * `docs/errors.md` explains each one.
 *
 * Give a `switch` over it a `default`: later releases add codes, and an error of another replica
 * or of your own store keeps its code, even if that is not in this list.
 */
export type RaftErrorCode =
  // Arguments, config and platform
  | 'ERR_FAKE_TIMERS'
  | 'ERR_INVALID_ARGUMENT'
  | 'ERR_INVALID_CONFIG'
  | 'ERR_NEEDS_NODE'
  | 'ERR_OPEN_FILES'
  | 'ERR_PLATFORM'
  | 'ERR_UNSUPPORTED_PROTOCOL'
  // Start, recovery and shutdown
  | 'ERR_BOOTSTRAP'
  | 'ERR_CANT_BOOTSTRAP'
  | 'ERR_OTHER_SERVER'
  | 'ERR_PEERS_JSON'
  | 'ERR_RAFT_SHUTDOWN'
  | 'ERR_RECOVER'
  | 'ERR_RESET_REFUSED'
  | 'ERR_RESET_UNFINISHED'
  | 'ERR_SHUTDOWN_INCOMPLETE'
  | 'ERR_STARTUP'
  | 'ERR_STATE_DAMAGED'
  | 'ERR_WRONG_DATABASE'
  // Writes and reads
  | 'ERR_ABORTED'
  | 'ERR_COMMAND_TOO_LARGE'
  | 'ERR_ENQUEUE_TIMEOUT'
  | 'ERR_INVALID_COMMAND'
  | 'ERR_LEADER'
  | 'ERR_LEADERSHIP_LOST'
  | 'ERR_NOT_LEADER'
  | 'ERR_READ_TIMEOUT'
  // Elections and transfers of leadership
  | 'ERR_LEADERSHIP_TRANSFER_IN_PROGRESS'
  | 'ERR_LEADERSHIP_TRANSFER_TIMEOUT'
  | 'ERR_NO_TRANSFER_TARGET'
  | 'ERR_PRE_VOTE_UNKNOWN'
  | 'ERR_TIMEOUT_NOW_FAILED'
  | 'ERR_TRANSFER_REFUSED'
  | 'ERR_TRANSFER_TO_NONVOTER'
  | 'ERR_TRANSFER_TO_SELF'
  // Membership
  | 'ERR_CONFIGURATION_CHANGED'
  | 'ERR_INVALID_CONFIGURATION'
  | 'ERR_MALFORMED_CONFIGURATION'
  | 'ERR_NO_MAJORITY'
  | 'ERR_NOT_VOTER'
  | 'ERR_SERVER_NOT_READY'
  | 'ERR_UNKNOWN_PEER'
  // Requests that a node rejects
  | 'ERR_COMMITTED_CONFLICT'
  | 'ERR_IMPOSSIBLE_TERM'
  | 'ERR_MALFORMED_REQUEST'
  | 'ERR_OTHER_CLUSTER'
  | 'ERR_OWN_ID'
  | 'ERR_SECOND_LEADER'
  | 'ERR_WRONG_SERVER'
  // State machines
  | 'ERR_FSM_ANSWER'
  | 'ERR_FSM_APPLY'
  | 'ERR_FSM_RESPONSES'
  | 'ERR_FSM_RESTORE'
  | 'ERR_MALFORMED_COMMAND'
  // Snapshots and restores
  | 'ERR_ABORTED_BY_RESTORE'
  | 'ERR_BACKUP_STREAM'
  | 'ERR_BAD_BACKUP'
  | 'ERR_MALFORMED_SNAPSHOT'
  | 'ERR_MALFORMED_SNAPSHOT_META'
  | 'ERR_NOTHING_NEW_TO_SNAPSHOT'
  | 'ERR_NO_SNAPSHOT'
  | 'ERR_RESTORE_IN_PROGRESS'
  | 'ERR_RESTORE_TOO_EARLY'
  | 'ERR_SNAPSHOT'
  | 'ERR_SNAPSHOT_ABANDONED'
  | 'ERR_SNAPSHOT_CANCELLED'
  | 'ERR_SNAPSHOT_CLOSED'
  | 'ERR_SNAPSHOT_CORRUPT'
  | 'ERR_SNAPSHOT_NOT_FOUND'
  | 'ERR_SNAPSHOT_PATH'
  | 'ERR_SNAPSHOT_READ_TWICE'
  | 'ERR_SNAPSHOT_SIZE'
  | 'ERR_SNAPSHOT_STALLED'
  | 'ERR_SNAPSHOT_TOO_EARLY'
  | 'ERR_SNAPSHOT_WORKER'
  | 'ERR_UNSUPPORTED_SNAPSHOT'
  // Log stores and stable stores
  | 'ERR_INCOMPATIBLE_LOG_STORE'
  | 'ERR_KEY_NOT_FOUND'
  | 'ERR_LOG_DAMAGED'
  | 'ERR_LOG_NOT_FOUND'
  | 'ERR_LOG_TYPE'
  | 'ERR_STORE_ANSWER'
  | 'ERR_STORE_CLOSED'
  | 'ERR_STORE_CORRUPT'
  | 'ERR_STORE_FAILED'
  | 'ERR_STORE_FORMAT'
  | 'ERR_STORE_FULL'
  | 'ERR_STORE_LOCKED'
  | 'ERR_STORE_OPEN'
  | 'ERR_STORE_READ'
  | 'ERR_STORE_TIMEOUT'
  | 'ERR_STORE_VERSION'
  | 'ERR_STORE_WRITE'
  // Transports
  | 'ECONNREFUSED'
  | 'ERR_CONNECTION_LOST'
  | 'ERR_DIAL'
  | 'ERR_INVALID_ADDRESS'
  | 'ERR_INVALID_STREAM'
  | 'ERR_LISTENER_CLOSED'
  | 'ERR_MALFORMED_MESSAGE'
  | 'ERR_NOT_ADVERTISABLE'
  | 'ERR_NOT_TCP'
  | 'ERR_PEER_UNREACHABLE'
  | 'ERR_PIPELINE_REPLICATION_NOT_SUPPORTED'
  | 'ERR_PIPELINE_SHUTDOWN'
  | 'ERR_REMOTE'
  | 'ERR_TLS'
  | 'ERR_TOO_MUCH'
  | 'ERR_TRANSPORT_SHUTDOWN'
  | 'ERR_TRANSPORT_TIMEOUT'
  | 'ERR_UNEXPECTED_COMMAND'
  | 'ERR_UNEXPECTED_RESPONSE'
  // Requests of an operator
  | 'ERR_NOT_ALLOWED'
  | 'ERR_TOKEN_NEEDED'
  // Replicas
  | 'ERR_ID_IN_USE'
  | 'ERR_LOCK_LOST'
  | 'ERR_NEWER_REPLICA'
  | 'ERR_NOT_APPLIED'
  | 'ERR_NOT_MEMBER'
  | 'ERR_NOT_STARTED'
  | 'ERR_NO_LEADER'
  | 'ERR_OTHER_VALUE'
  | 'ERR_OUTCOME_UNKNOWN'
  | 'ERR_REMOVED'
  | 'ERR_SESSION_LOST'
  | 'ERR_TIMEOUT'
  | 'ERR_TOO_MANY_COMMANDS'
  | 'ERR_TOO_MANY_LOCKS'
  | 'ERR_TOO_MANY_SERVERS'
  | 'ERR_TOO_MANY_WORKERS'
  | 'ERR_UNKNOWN_MACHINE'
  | 'ERR_MACHINE_VERSION'
  // Autopilot
  | 'ERR_ADDRESS_IN_USE'
  | 'ERR_QUORUM_AT_RISK'
  // Tools for tests
  | 'ERR_LOG_NOT_MONOTONIC'
  | 'ERR_SIMULATION'
  | 'ERR_TEST_CLUSTER';

/**
 * An error of this library. Compare the exported constants by identity, as in Go, or match the
 * stable `code`. The texts are hashicorp's, so alerts on logs keep working. `cause` has the
 * underlying error, if any.
 *
 * Your own store may throw it, too: the node takes `ERR_STORE_CORRUPT` for damaged data.
 *
 * @example
 * ```ts
 * import { ErrNotLeader, RaftError } from 'quorate';
 *
 * function mayRetry(error: unknown): boolean {
 *   return error instanceof RaftError && error.code === 'ERR_NOT_LEADER';
 * }
 * console.log(mayRetry(ErrNotLeader)); // true
 * ```
 */
export class RaftError extends Error {
  /** Always "RaftError". */
  override readonly name = 'RaftError';
  /** Stable and documented, unlike the message. */
  readonly code: RaftErrorCode;

  /**
   * @param code stable, such as "ERR_NOT_LEADER"
   * @param message what was expected and what happened
   * @param options the `cause`, if another error was the reason
   */
  constructor(code: RaftErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** `ERR_STORE_LOCKED` at the opening of a directory that another process has, which may end soon. */
export class LockedByOther extends RaftError {
  constructor(message: string) {
    super('ERR_STORE_LOCKED', message);
  }
}

/** An error from another process or thread. It keeps its code, which this release may not know. */
export function receivedError(code: string, message: string): RaftError {
  return Object.assign(new RaftError('ERR_REMOTE', message), { code });
}
