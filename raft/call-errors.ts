/**
 * The errors of hashicorp/raft that callers test for, as classes. Every failed call gets a new
 * instance, so write `error instanceof errors.ErrNotLeader` for Go's `err == raft.ErrNotLeader`.
 * `instanceof` compares the `code`, so it also matches an error from another copy of quorate.
 *
 * @example
 * ```ts
 * import { errors } from 'quorate';
 * import { FakeRaft, MockFSM } from 'quorate/testing';
 *
 * const follower = new FakeRaft(new MockFSM(), { isLeader: false });
 * try {
 *   await follower.apply(Uint8Array.of(1));
 * } catch (error) {
 *   if (!(error instanceof errors.ErrNotLeader)) throw error;
 *   console.log(error.code);
 * }
 * ```
 * ```text
 * ERR_NOT_LEADER
 * ```
 *
 * @module
 */

import { RaftError } from '../internal/raft-error.ts';

/** The operation is not allowed on the leader. Go: `ErrLeader`. */
export class ErrLeader extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_LEADER';
  /** @internal */
  static override readonly matchedCode = 'ERR_LEADER';
  constructor() {
    super('ERR_LEADER', 'node is the leader');
  }
}

/** Only the leader can do this; see `leaderWithID()`. Nothing was appended. Go: `ErrNotLeader`. */
export class ErrNotLeader extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_NOT_LEADER';
  /** @internal */
  static override readonly matchedCode = 'ERR_NOT_LEADER';
  constructor() {
    super('ERR_NOT_LEADER', 'node is not the leader');
  }
}

/** The node is not a voter in the configuration. Go: `ErrNotVoter`. */
export class ErrNotVoter extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_NOT_VOTER';
  /** @internal */
  static override readonly matchedCode = 'ERR_NOT_VOTER';
  constructor() {
    super('ERR_NOT_VOTER', 'node is not a voter');
  }
}

/**
 * The node lost leadership while the entry was in flight; it may still commit. Go:
 * `ErrLeadershipLost`.
 */
export class ErrLeadershipLost extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_LEADERSHIP_LOST';
  /** @internal */
  static override readonly matchedCode = 'ERR_LEADERSHIP_LOST';
  constructor() {
    super('ERR_LEADERSHIP_LOST', 'leadership lost while committing log');
  }
}

/**
 * A user restore replaced the state while the entry was queued or in flight. Go:
 * `ErrAbortedByRestore`.
 */
export class ErrAbortedByRestore extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_ABORTED_BY_RESTORE';
  /** @internal */
  static override readonly matchedCode = 'ERR_ABORTED_BY_RESTORE';
  constructor() {
    super('ERR_ABORTED_BY_RESTORE', 'snapshot restored while committing log');
  }
}

/** The node has been shut down. Go: `ErrRaftShutdown`. */
export class ErrRaftShutdown extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_RAFT_SHUTDOWN';
  /** @internal */
  static override readonly matchedCode = 'ERR_RAFT_SHUTDOWN';
  constructor() {
    super('ERR_RAFT_SHUTDOWN', 'raft is already shutdown');
  }
}

/**
 * The operation waited too long in the queue, or the queue is full; nothing was appended. Go:
 * `ErrEnqueueTimeout`.
 */
export class ErrEnqueueTimeout extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_ENQUEUE_TIMEOUT';
  /** @internal */
  static override readonly matchedCode = 'ERR_ENQUEUE_TIMEOUT';
  constructor() {
    super('ERR_ENQUEUE_TIMEOUT', 'timed out enqueuing operation');
  }
}

/**
 * No command was applied since the node started, so there is nothing to snapshot.
 * Go: `ErrNothingNewToSnapshot`.
 */
export class ErrNothingNewToSnapshot extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_NOTHING_NEW_TO_SNAPSHOT';
  /** @internal */
  static override readonly matchedCode = 'ERR_NOTHING_NEW_TO_SNAPSHOT';
  constructor() {
    super('ERR_NOTHING_NEW_TO_SNAPSHOT', 'nothing new to snapshot');
  }
}

/** The protocol version does not support the operation. Go: `ErrUnsupportedProtocol`. */
export class ErrUnsupportedProtocol extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_UNSUPPORTED_PROTOCOL';
  /** @internal */
  static override readonly matchedCode = 'ERR_UNSUPPORTED_PROTOCOL';
  constructor() {
    super('ERR_UNSUPPORTED_PROTOCOL', 'operation not supported with current protocol version');
  }
}

/** The node already has state, so it cannot be bootstrapped. Go: `ErrCantBootstrap`. */
export class ErrCantBootstrap extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_CANT_BOOTSTRAP';
  /** @internal */
  static override readonly matchedCode = 'ERR_CANT_BOOTSTRAP';
  constructor() {
    super('ERR_CANT_BOOTSTRAP', 'bootstrap only works on new clusters');
  }
}

/**
 * A leadership transfer is in progress. Nothing was appended, so it is safe to retry.
 * Go: `ErrLeadershipTransferInProgress`.
 */
export class ErrLeadershipTransferInProgress extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_LEADERSHIP_TRANSFER_IN_PROGRESS';
  /** @internal */
  static override readonly matchedCode = 'ERR_LEADERSHIP_TRANSFER_IN_PROGRESS';
  constructor() {
    super('ERR_LEADERSHIP_TRANSFER_IN_PROGRESS', 'leadership transfer in progress');
  }
}

/**
 * `Config.restoreCommittedLogs` is set, but the log store does not track the commit index. Go:
 * `ErrIncompatibleLogStore`, added after v1.7.3.
 */
export class ErrIncompatibleLogStore extends RaftError {
  /** The error code. */
  declare readonly code: 'ERR_INCOMPATIBLE_LOG_STORE';
  /** @internal */
  static override readonly matchedCode = 'ERR_INCOMPATIBLE_LOG_STORE';
  constructor() {
    super(
      'ERR_INCOMPATIBLE_LOG_STORE',
      'log store does not implement some required methods or malformed',
    );
  }
}
