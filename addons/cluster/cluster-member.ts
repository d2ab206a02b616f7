import type { ApplyFuture, Future, Timeout } from '../../index.ts';
import type { JoinOptions } from './join.ts';
import type { Seeds } from './seeds.ts';

/**
 * The operations that work on any server; see {@link serveCluster}. Unlike on a `Raft` node, a
 * timeout limits the whole call, including the wait for a leader. It is in milliseconds, and 0 means
 * no limit. An invalid argument throws `ERR_INVALID_ARGUMENT`. No Go equivalent.
 *
 * @experimental
 */
export interface ClusterMember {
  /**
   * Creates a cluster with this server as its only voter, once every seed confirms that it is empty.
   * Call it once, on one server, when an operator asks for it. If every start called it, servers
   * that all lost their data would silently begin again.
   *
   * @param seeds all the other servers that could belong to a cluster; each must be running
   * @param timeout default: 10,000
   * @returns a future. Errors: `ERR_CANT_BOOTSTRAP` if this server or a seed has data, `ERR_TIMEOUT`
   *   if a seed does not respond, `ERR_INVALID_ADDRESS`, `ERR_ABORTED`, `ERR_RAFT_SHUTDOWN`
   */
  init(seeds: Seeds, timeout?: Timeout): Future<void>;

  /**
   * Resolves once the leader confirms that this server is a member at its current address. Call it
   * on every start. It adds a new server, updates the address of one that has moved, and otherwise
   * changes nothing. It never creates a cluster. By default, it waits without limit, and logs why.
   *
   * @param seeds where to ask for the leader. An empty server joins whichever cluster they lead to
   * @returns a future. Errors: `ERR_REMOVED` if an operator removed this server, `ERR_ID_IN_USE` if
   *   it is a copy or an empty namesake of a member at another address, `ERR_PERMISSION_DENIED`,
   *   `ERR_UNAUTHENTICATED`, `ERR_INVALID_ADDRESS`, `ERR_INVALID_CONFIGURATION`, `ERR_TIMEOUT`,
   *   `ERR_ABORTED`, `ERR_RAFT_SHUTDOWN`
   */
  join(seeds: Seeds, options?: JoinOptions): Future<void>;

  /**
   * Applies a command through the leader, at most once. It retries only while the command was
   * certainly not applied. Calls that overlap may be applied in any order. The local FSM may not have
   * the command yet: see {@link ClusterMember.readIndex}. The bytes are copied.
   *
   * @param timeout default: 10,000
   * @returns a future for a MessagePack copy of the FSM's response, even on the leader. A returned
   *   `Error` keeps its name, message and code, but not its class. Errors, by `outcome()`:
   * - not applied: `ERR_NOT_APPLIED` (see its `cause`), `ERR_COMMAND_TOO_LARGE`,
   *   `ERR_INVALID_COMMAND`
   * - unknown: `ERR_OUTCOME_UNKNOWN`
   * - applied: `ERR_NOT_CLONEABLE`, if the response cannot be encoded or exceeds about 2 MiB
   */
  apply(command: Uint8Array | null, timeout?: Timeout): ApplyFuture;

  /**
   * Waits until the local FSM has every write that was acknowledged before this call, which makes
   * the next read of it linearizable. Set `Config.eagerCommit` to keep it fast on followers.
   *
   * @param timeout default: 10,000
   * @returns a future for the index that the FSM has reached. Every failure is safe to retry:
   *   `ERR_TIMEOUT`, `ERR_ABORTED`, `ERR_RAFT_SHUTDOWN`, `ERR_RESOURCE_EXHAUSTED`, or
   *   `ERR_UNSUPPORTED_PROTOCOL` if the leader is a Go server or has not called `serveCluster`
   */
  readIndex(timeout?: Timeout): Future<number>;
}
