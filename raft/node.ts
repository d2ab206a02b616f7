import type { Channel } from '../internal/channel.ts';
import type { ReloadableConfig } from './config.ts';
import type { Configuration, ServerAddress, ServerID } from './configuration.ts';
import type {
  ErrAbortedByRestore,
  ErrCantBootstrap,
  ErrEnqueueTimeout,
  ErrLeadershipLost,
  ErrLeadershipTransferInProgress,
  ErrNothingNewToSnapshot,
  ErrNotLeader,
  ErrNotVoter,
  ErrRaftShutdown,
  ErrUnsupportedProtocol,
} from './errors.ts';
import type {
  ApplyFuture,
  ConfigurationFuture,
  Future,
  IndexFuture,
  SnapshotFuture,
} from './future.ts';
import type { NodeStatus } from './node-status.ts';
import type { ObservationSink } from './observation.ts';
import type { CheckingFSM } from './ports/fsm.ts';
import type { SnapshotMeta } from './ports/snapshot.ts';
import type { RaftState } from './state.ts';
import type { Timeout, TimeoutOptions } from './timeout.ts';

/** The fields of an entry that a caller may set. */
export interface LogInput {
  /** The command. Default: none. */
  readonly data?: Uint8Array | null;
  /** Opaque bytes beside the command, for middleware. Default: none. */
  readonly extensions?: Uint8Array | null;
}

/** Options of `addVoter`, `addNonvoter`, `demoteVoter` and `removeServer`. */
export interface AddVoterOptions extends TimeoutOptions {
  /**
   * Adds the server at once, as Go does, even if it does not answer or has other data. A voter that
   * is down then counts for the quorum: a cluster of one cannot write until the new server runs.
   * Takes a vote at once, even if no majority of the remaining voters answers: the cluster then has
   * no leader until they do. Default: false.
   */
  readonly unchecked?: boolean | undefined;
}

/** Options of `shutdown`. */
export interface ShutdownOptions {
  /** False to stop a leader without a transfer; the other servers then need an election. */
  readonly transferLeadership?: boolean | undefined;
}

/** The leader, as far as this node knows; both fields are empty if there is none. */
export interface LeaderInfo {
  /** The leader's address. */
  readonly address: ServerAddress;
  /** The leader's name. */
  readonly id: ServerID;
}

/**
 * What one node of a cluster can do, implemented by `Raft` and by fakes for tests. Timeouts are in
 * milliseconds, 0 for no limit; each may be combined with an `AbortSignal`.
 */
export interface RaftNode {
  /**
   * Proposes a command. Resolves with the result of the FSM, after a quorum has stored the command
   * and this node has applied it (§5.3). The bytes are copied, so the buffer may be reused. Go:
   * `Raft.Apply`.
   *
   * @param timeout how long the command may wait in the queue, in milliseconds; 0 for no limit. To
   *   limit the whole call, pass an `AbortSignal`
   * @returns the result of the FSM. Errors, by what became of the command:
   * - not applied, and never will be: {@link ErrNotLeader},
   *   {@link ErrLeadershipTransferInProgress}, {@link ErrEnqueueTimeout}, `ERR_COMMAND_TOO_LARGE`,
   *   `ERR_INVALID_COMMAND` (see {@link CheckingFSM})
   * - may have been applied: {@link ErrLeadershipLost}, {@link ErrAbortedByRestore}, the error that
   *   stopped the node
   * - ask `outcome()`: {@link ErrRaftShutdown}, `ERR_ABORTED`
   * - thrown at once: `ERR_INVALID_ARGUMENT`
   */
  apply(command: Uint8Array, timeout?: Timeout): ApplyFuture;

  /** Like {@link RaftNode.apply}, with extensions beside the command. Go: `Raft.ApplyLog`. */
  applyLog(log: LogInput, timeout?: Timeout): ApplyFuture;

  /**
   * Waits until this node has applied all entries that were committed before. Fails like
   * {@link RaftNode.apply}. Go: `Raft.Barrier`.
   *
   * @param timeout how long it may wait in the queue, in milliseconds; 0 for no limit
   */
  barrier(timeout?: Timeout): Future<void>;

  /**
   * Confirms with a quorum of the voters that this node still leads, by requests sent after the
   * call (thesis §6.4). Go: `Raft.VerifyLeader`.
   *
   * @returns resolves when a quorum has answered. Errors:
   * - {@link ErrNotLeader}, {@link ErrLeadershipLost}, {@link ErrRaftShutdown}
   * - {@link ErrEnqueueTimeout}: too many requests are waiting
   */
  verifyLeader(): Future<void>;

  /**
   * Makes the next read of the local FSM linearizable: resolves with the applied index, after a
   * quorum has confirmed the leadership and the FSM has applied all entries that were committed at
   * the call (thesis §6.4). Needs no log entry. Beyond Go.
   *
   * @param timeout limit for the whole call, in milliseconds; 0 for none
   * @returns the applied index. Errors:
   * - {@link ErrNotLeader}, {@link ErrLeadershipLost}, {@link ErrRaftShutdown}
   * - `ERR_READ_TIMEOUT`, `ERR_ABORTED`: the timeout or the signal ended the call
   * - {@link ErrEnqueueTimeout}: too many requests are waiting
   * - thrown at once: `ERR_INVALID_ARGUMENT`
   */
  readIndex(timeout?: Timeout): Future<number>;

  /**
   * Waits until the FSM of this node has applied the entry at `index`. With an index that
   * `readIndex()` gave on the leader, the next read of the FSM here is linearizable. After a
   * restart this also waits until a leader has confirmed the restored state. Beyond Go.
   *
   * @param timeout limit for the whole call, in milliseconds; 0 for none
   * @returns resolves when the entry is applied. Errors:
   * - `ERR_READ_TIMEOUT`, `ERR_ABORTED`, {@link ErrRaftShutdown}
   * - thrown at once: `ERR_INVALID_ARGUMENT`
   */
  untilApplied(index: number, timeout?: Timeout): Future<void>;

  /**
   * The latest configuration, committed or not, and the index at which it was written. Never waits.
   * Go: `Raft.GetConfiguration`.
   */
  getConfiguration(): ConfigurationFuture;

  /**
   * Writes the first configuration of a cluster: on one of its servers, or the same one on all. Go:
   * `Raft.BootstrapCluster`.
   *
   * @returns resolves when the configuration is stored. Errors:
   * - {@link ErrCantBootstrap}: the node has an entry, a snapshot, a vote or a term above 1, or is
   *   no follower
   * - {@link ErrNotVoter}: the configuration gives this node no vote
   * - `ERR_INVALID_CONFIGURATION`, {@link ErrRaftShutdown}
   * - thrown at once: `ERR_INVALID_ARGUMENT`
   */
  bootstrapCluster(configuration: Pick<Configuration, 'servers'>): Future<void>;

  /**
   * Adds a voter whose id is its address. Only for protocol versions 1 and 2. Go: `Raft.AddPeer`.
   *
   * @deprecated by {@link RaftNode.addVoter}
   * @returns fails with {@link ErrUnsupportedProtocol} from version 3 on, else like `addVoter()`
   */
  addPeer(peer: ServerAddress): Future<void>;

  /**
   * Removes a server by its address. Only for protocol versions 1 and 2. Go: `Raft.RemovePeer`.
   *
   * @deprecated by {@link RaftNode.removeServer}
   * @returns fails with {@link ErrUnsupportedProtocol} from version 3 on, else like
   *   `removeServer()`
   */
  removePeer(peer: ServerAddress): Future<void>;

  /**
   * Adds a voter, gives a nonvoter a vote, or changes the address of a voter (§6, thesis chapter
   * 4). Start the server first: the leader checks which server answers at the address, sends it the
   * log, and adds it when it has nearly every entry (thesis §4.2.1). Only on the leader; needs
   * protocol version 2. Go: `Raft.AddVoter`.
   *
   * @param prevIndex if above 0, the change fails unless the latest configuration has this index
   * @param timeout how long the leader may take to begin, in milliseconds; 0 for no limit. A signal
   *   ends the attempt. `{ unchecked: true }` adds the server at once and without a check, as Go
   *   does
   * @returns resolves when the change is committed; `index()` is its index. Errors:
   * - nothing has changed: `ERR_SERVER_NOT_READY` (the text says why), {@link ErrNotLeader},
   *   {@link ErrEnqueueTimeout}, {@link ErrUnsupportedProtocol},
   *   {@link ErrLeadershipTransferInProgress}, `ERR_CONFIGURATION_CHANGED` (see `prevIndex`),
   *   `ERR_INVALID_CONFIGURATION` (an id or address is empty or in use, or no voter is left)
   * - may still be committed: {@link ErrLeadershipLost}, {@link ErrRaftShutdown}, `ERR_ABORTED`
   * - thrown at once: `ERR_INVALID_ARGUMENT`
   */
  addVoter(
    id: ServerID,
    address: ServerAddress,
    prevIndex?: number,
    timeout?: Timeout | AddVoterOptions,
  ): IndexFuture<void>;

  /**
   * Adds a server without a vote, or changes the address of a member. A server that does not answer
   * is added, too, because it does not count for a quorum; one that seems to hold data of another
   * cluster is not. Needs protocol version 3. Parameters and errors as for
   * {@link RaftNode.addVoter}. Go: `Raft.AddNonvoter`.
   */
  addNonvoter(
    id: ServerID,
    address: ServerAddress,
    prevIndex?: number,
    timeout?: Timeout | AddVoterOptions,
  ): IndexFuture<void>;

  /**
   * Takes the vote of a server. A demoted leader steps down and continues as a follower. Needs
   * protocol version 3. Parameters and errors as for {@link RaftNode.removeServer}. Go:
   * `Raft.DemoteVoter`.
   */
  demoteVoter(
    id: ServerID,
    prevIndex?: number,
    timeout?: Timeout | AddVoterOptions,
  ): IndexFuture<void>;

  /**
   * Removes a server; does nothing if it is no member. A removed leader steps down, and shuts down
   * unless `shutdownOnRemove` is false. Needs protocol version 2. Parameters and errors as for
   * {@link RaftNode.addVoter}. Go: `Raft.RemoveServer`.
   *
   * Unlike Go, the leader first sends heartbeats. If no majority of the remaining voters answers
   * within an election timeout, the call fails with `ERR_NO_MAJORITY`, and nothing has changed.
   * `{ unchecked: true }` in the place of the timeout skips that.
   */
  removeServer(
    id: ServerID,
    prevIndex?: number,
    timeout?: Timeout | AddVoterOptions,
  ): IndexFuture<void>;

  /**
   * Transfers the leadership to the voter that lacks the fewest entries, of those that answer
   * (thesis §3.10). Until this succeeds or fails, the node rejects requests. Needs protocol version
   * 3. Go: `Raft.LeadershipTransfer`.
   *
   * @returns resolves when this node is no longer the leader. Errors:
   * - it still leads: `ERR_NO_TRANSFER_TARGET`, `ERR_TIMEOUT_NOW_FAILED`,
   *   `ERR_LEADERSHIP_TRANSFER_TIMEOUT` (each of two steps may take one election timeout),
   *   {@link ErrLeadershipTransferInProgress}
   * - {@link ErrUnsupportedProtocol}, {@link ErrNotLeader}, {@link ErrRaftShutdown}
   */
  leadershipTransfer(): Future<void>;

  /**
   * Transfers the leadership to one server. Go: `Raft.LeadershipTransferToServer`.
   *
   * @param address where to reach it; may differ from the one in the configuration
   * @returns as {@link RaftNode.leadershipTransfer}, with its errors and these:
   * - `ERR_TRANSFER_TO_SELF`, `ERR_UNKNOWN_PEER`, `ERR_TRANSFER_TO_NONVOTER`
   * - thrown at once: `ERR_INVALID_ARGUMENT`
   */
  leadershipTransferToServer(id: ServerID, address: ServerAddress): Future<void>;

  /**
   * Changes the config while the node runs. A shorter heartbeat timeout takes effect at once, a
   * longer one after the current wait. Go: `Raft.ReloadConfig`.
   *
   * @param config all five values; start from {@link RaftNode.reloadableConfig}
   * @throws `ERR_INVALID_CONFIG`, and changes nothing, for invalid values
   */
  reloadConfig(config: ReloadableConfig): void;

  /** The current values that `reloadConfig()` can change. Go: `Raft.ReloadableConfig`. */
  reloadableConfig(): ReloadableConfig;

  /**
   * Takes a snapshot now, on any node (§7). Go: `Raft.Snapshot`.
   * With a `DurableFSM` it stores a checkpoint, and `open()` makes a new, full snapshot.
   *
   * @returns resolves when the snapshot is durable; `open()` opens it once. Errors:
   * - {@link ErrNothingNewToSnapshot}: this process has not applied a command yet
   * - `ERR_SNAPSHOT`: the FSM or the snapshot store failed
   * - `ERR_SNAPSHOT_TOO_EARLY`: no command after the newest configuration is applied
   * - {@link ErrRaftShutdown}
   */
  snapshot(): SnapshotFuture;

  /**
   * Replaces the state of the whole cluster by a snapshot, for disaster recovery. Only on the
   * leader. Resolves when a quorum has the snapshot. Commands in flight fail with
   * {@link ErrAbortedByRestore}; new ones wait for the end of the restore, up to their own timeouts.
   * The members stay the same, whatever the snapshot contains (§7). Go: `Raft.Restore`.
   *
   * With one voter a restore is all or nothing, so restore there and add the others afterwards. If
   * the state may be replaced after an error, or the node has crashed, restore again on the leader.
   *
   * @param meta version, index and size in bytes of the snapshot, as `open()` gave them
   * @param reader the `meta.size` bytes of the snapshot; read once, and only by a leader
   * @param timeout how long the request may wait in the queue, in milliseconds; 0 for no limit
   * @returns a future. Errors, by what became of the state:
   * - unchanged: {@link ErrNotLeader}, {@link ErrEnqueueTimeout},
   *   {@link ErrLeadershipTransferInProgress}, `ERR_RESTORE_IN_PROGRESS`, `ERR_RESTORE_TOO_EARLY`
   *   (a configuration is not committed yet), `ERR_UNSUPPORTED_SNAPSHOT`, `ERR_SNAPSHOT_SIZE`,
   *   `ERR_SNAPSHOT` (the copy failed), `ERR_FSM_RESTORE` (`checkRestore` refused it)
   * - may be replaced: {@link ErrLeadershipLost}, {@link ErrRaftShutdown}, and the error in `fatal`
   * - thrown at once: `ERR_INVALID_ARGUMENT`
   */
  restore(meta: SnapshotMeta, reader: AsyncIterable<Uint8Array>, timeout?: Timeout): Future<void>;

  /**
   * Stops the node and closes its transport; the stores stay open. Further calls return the same
   * result. A leader first transfers its leadership, so that the cluster needs no election; in Go
   * it does not. Go: `Raft.Shutdown`.
   *
   * @param options `{ transferLeadership: false }` stops a leader at once. Otherwise the transfer
   *   takes one election timeout at most
   * @returns resolves when all work has ended. Errors:
   * - `ERR_SHUTDOWN_INCOMPLETE`: names the work that has not ended after 10 seconds
   * - the error of closing the transport
   */
  shutdown(options?: ShutdownOptions): Future<void>;

  /** Whether the node is leader, follower or candidate, or has shut down. Go: `Raft.State`. */
  state(): RaftState;

  /**
   * The leader's address; empty if it is not known. Go: `Raft.Leader`.
   *
   * @deprecated by {@link RaftNode.leaderWithID}, as in Go
   */
  leader(): ServerAddress;

  /**
   * The leader, as far as this node knows; both fields are empty if it knows none. The id is also
   * empty if the leader uses an old protocol version. Go: `Raft.LeaderWithID`.
   */
  leaderWithID(): LeaderInfo;

  /**
   * Receives true when this node gains and false when it loses leadership. The channel keeps only
   * the latest value and is shared by all readers. It is closed when the node shuts down, which
   * ends a loop over it. Go: `Raft.LeaderCh`, which never closes it.
   *
   * Two nodes may believe that they lead: a leader that others cannot reach notices that it was
   * replaced after `leaderLeaseTimeout` at the latest. So what must not happen twice has to be a
   * command.
   */
  leaderCh(): Channel<boolean>;

  /** The node's state as strings, under hashicorp's keys. Go: `Raft.Stats`. */
  stats(): Record<string, string>;

  /**
   * What the node tells `quorate status`, as a copy: see {@link NodeStatus}. It needs no
   * leader and no meter, never throws, and also works after the node has stopped. Beyond Go.
   *
   * @example
   * ```ts
   * import { makeCluster } from 'quorate/testing';
   * await using cluster = await makeCluster(3);
   * console.log((await cluster.leader()).status().followers.length); // 2
   * ```
   */
  status(): NodeStatus;

  /**
   * The ID that tells this cluster from all others; '' until this node knows it, and in a cluster
   * that has none because only Go has led it. Never waits or throws. Beyond Go.
   */
  clusterID(): string;

  /** Time of the last contact with the leader; `null` if there was none. Go: `Raft.LastContact`. */
  lastContact(): Date | null;

  /** The last index in the log or in a snapshot. Go: `Raft.LastIndex`. */
  lastIndex(): number;

  /** The last index known to be committed. Go: `Raft.CommitIndex`. */
  commitIndex(): number;

  /** The last index that was sent to the FSM. Go: `Raft.AppliedIndex`. */
  appliedIndex(): number;

  /** The current term. Go: `Raft.CurrentTerm`. */
  currentTerm(): number;

  /**
   * Sends observations to `observer` from now on. Go: `Raft.RegisterObserver`.
   *
   * @param observer see `newObserver`; registering it again changes nothing
   */
  registerObserver(observer: ObservationSink): void;

  /** Removes an observer. Go: `Raft.DeregisterObserver`. */
  deregisterObserver(observer: ObservationSink): void;

  /** The error that stopped the node; `null` if there is none. Beyond Go, which panics. */
  readonly fatal: Error | null;

  /**
   * Resolves when the node has stopped: with the error if it stopped by itself (as
   * {@link RaftNode.fatal}), with `null` after `shutdown()` or its own removal. All its work has
   * ended then, unless `shutdown()` fails, which it does after 10 seconds. Never rejects. Beyond
   * Go.
   */
  readonly stopped: Promise<Error | null>;
}
