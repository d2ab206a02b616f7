import type {
  ApplyFuture,
  ApplyOutcome,
  Future,
  LeaderInfo,
  MaybePromise,
  Server,
  Timeout,
} from '../../index.ts';
import type { Seeds } from './local-server.ts';
import type { JoinOptions } from './membership/join.ts';

/** The second argument of a handler in {@link ClusterOptions.calls}. */
export interface CallContext {
  /**
   * Aborted when the caller gives up, the leadership ends, a restore begins, the node shuts down, or
   * the handler has returned. Pass it to {@link ClusterMember.apply}.
   * `shutdown()` and `leave()` first give handlers half a second to finish.
   */
  readonly signal: AbortSignal;
}

// With any return type but `void`, a handler that uses the cluster would make its type circular.
/** The type of {@link ClusterOptions.calls}: each takes one argument, and may return a promise. */
export type CallHandlers = Record<string, (argument: never, context: CallContext) => void>;

/** What follows the name in {@link ClusterMember.call}: the handler's argument, and a timeout. */
export type CallArguments<Handler> = Handler extends (
  argument: infer Argument,
  context: CallContext,
) => void
  ? undefined extends Argument
    ? [argument?: Argument, timeout?: Timeout]
    : [argument: Argument, timeout?: Timeout]
  : never;

/** The pending result of {@link ClusterMember.call}. */
export interface CallFuture<Result> extends Future<Result> {
  /** Reports whether the handler has run. Throws if the future is still pending. */
  outcome(): ApplyOutcome;
}

/** Options for {@link serveCluster}. */
export interface ClusterOptions<Meta, Calls = object> {
  /**
   * What this server tells the others about itself, such as its HTTP address: a plain object of at
   * most 4 KiB as MessagePack. It is copied, and never stored or replicated. Default: `{}`.
   */
  readonly meta?: Meta | undefined;
  /**
   * The handlers for {@link ClusterMember.call}, by name. They run on the leader, so pass the same
   * ones on every server. Default: none.
   */
  readonly calls?: Calls | undefined;
}

/** What {@link ClusterMember.leader} and {@link ClusterMember.members} add to a server. */
export interface WithMeta<Meta> {
  /** The server's {@link ClusterOptions.meta}, or `null` if it could not tell. */
  meta: Meta | null;
}

/**
 * The operations that work on any server; see {@link serveCluster}. Unlike on a `Raft` node, a
 * timeout limits the whole call, including the wait for a leader. It is in milliseconds, and 0 means
 * no limit. An invalid argument throws `ERR_INVALID_ARGUMENT`. No Go equivalent.
 *
 * @typeParam Meta the type of {@link ClusterOptions.meta}. Nothing checks that the others' matches
 * @typeParam Calls the type of {@link ClusterOptions.calls}. The same goes for the leader's
 * @experimental
 */
export interface ClusterMember<Meta = Record<string, unknown>, Calls = object> {
  /**
   * Creates a cluster with this server as its only voter, once every seed confirms that it is empty.
   * Call it once, on one server, when an operator asks for it. If every start called it, servers
   * that all lost their data would silently begin again. `quorate init` does the same, with the
   * seeds of a waiting `join`.
   *
   * @param seeds all the other servers that could belong to a cluster; each must be running. A
   *   single server lists its own address
   * @param timeout default: 10,000
   * @returns a future. Errors: `ERR_CANT_BOOTSTRAP` if this server or a seed has data, `ERR_TIMEOUT`
   *   if a seed does not respond, `ERR_INVALID_ADDRESS` if a seed is malformed or its server
   *   advertises another address, as behind a load balancer, `ERR_INVALID_ARGUMENT` if there are no
   *   seeds, `ERR_ABORTED`, `ERR_RAFT_SHUTDOWN`
   *
   * @example
   * ```ts
   * import type { ClusterMember } from 'quorate/cluster';
   *
   * export async function start(cluster: ClusterMember, seeds: string[]) {
   *   if (process.argv.includes('--init')) await cluster.init(seeds);
   *   await cluster.join(seeds);
   * }
   * ```
   */
  init(seeds: Seeds, timeout?: Timeout): Future<void>;

  /**
   * Resolves once the leader confirms that this server is a member at its current address. Call it
   * on every start. It adds a new server, updates the address of one that has moved, and otherwise
   * changes nothing. A voter that has moved or lost its data also waits until it counts again. It
   * never creates a cluster. By default, it waits without limit, and logs why.
   *
   * @param seeds where to ask for the leader. An empty server joins whichever cluster they lead to.
   *   If a majority has moved, they must name every voter
   * @returns a future. Errors: `ERR_REMOVED` if an operator removed this server, `ERR_ID_IN_USE` if
   *   it is a copy or an empty namesake of a member at another address, `ERR_PERMISSION_DENIED`,
   *   `ERR_UNAUTHENTICATED`, `ERR_INVALID_ADDRESS`, `ERR_INVALID_CONFIGURATION`, `ERR_TIMEOUT`,
   *   `ERR_ABORTED`, `ERR_RAFT_SHUTDOWN`
   *
   * @example
   * ```ts
   * import type { ClusterMember } from 'quorate/cluster';
   *
   * export async function startReadReplica(cluster: ClusterMember) {
   *   await cluster.join(['db-1:7000', 'db-2:7000', 'db-3:7000'], { nonvoter: true });
   * }
   * ```
   */
  join(seeds: Seeds, options?: JoinOptions): Future<void>;

  /**
   * Applies a command through the leader, at most once. It retries only while the command was
   * certainly not applied. Calls that overlap may be applied in any order. The local FSM may not have
   * the command yet: see {@link ClusterMember.readIndex}. The bytes are copied.
   *
   * @param timeout default: 10,000
   * @returns a future for a MessagePack copy of the FSM's response, even on the leader. A returned
   *   `Error`, like a failure's `cause`, keeps only its name, message and code. Errors, by `error.outcome`:
   * - not applied: `ERR_NOT_APPLIED` (see its `cause`), `ERR_COMMAND_TOO_LARGE`,
   *   `ERR_INVALID_COMMAND`
   * - unknown: `ERR_OUTCOME_UNKNOWN`
   * - applied: `ERR_NOT_CLONEABLE`, if the response cannot be encoded, exceeds about 2 MiB, or
   *   would make the leader hold more than 1 GiB of responses for its followers
   *
   * @example
   * ```ts
   * import { FakeClusterMember, FakeRaft, MockFSM } from 'quorate/testing';
   *
   * await using cluster = new FakeClusterMember(new FakeRaft(new MockFSM()));
   * cluster.failNextApply('response-lost');
   * const error = await cluster.apply(Uint8Array.of(1)).error();
   * console.log(error?.outcome); // only 'not-applied' is always safe to retry
   * ```
   * ```text
   * unknown
   * ```
   */
  apply(command: Uint8Array | null, timeout?: Timeout): ApplyFuture;

  /**
   * Runs a handler of {@link ClusterOptions.calls} on the leader, at most once, and only when the
   * leader's FSM has caught up in its term. It waits and retries as {@link ClusterMember.apply} does.
   * The argument and the result are MessagePack copies, even on the leader. The timeout follows the
   * argument, and is 10,000 by default.
   *
   * @returns a future for the handler's result. Errors, by `error.outcome`:
   * - not applied: `ERR_NOT_APPLIED`, whose `cause` is `ERR_UNKNOWN_REQUEST` if the leader has no such
   *   handler; `ERR_INVALID_COMMAND` or `ERR_COMMAND_TOO_LARGE` for the argument
   * - unknown: `ERR_OUTCOME_UNKNOWN`, or the error of an `apply` that the handler did not catch
   * - applied: what the handler threw, with its name, code, `cause` and 1,000 characters of its
   *   message; `ERR_NOT_CLONEABLE`
   *
   * @example
   * ```ts
   * import { FakeClusterMember, FakeRaft, MockFSM } from 'quorate/testing';
   *
   * await using cluster = new FakeClusterMember(new FakeRaft(new MockFSM()), {
   *   calls: { beat: (host: string) => ({ host, ttl: 5000 }) },
   * });
   * console.log(await cluster.call('beat', 'web-1', 1000));
   * ```
   * ```text
   * { host: 'web-1', ttl: 5000 }
   * ```
   */
  call<Name extends keyof Calls & string>(
    name: Name,
    ...rest: CallArguments<Calls[Name]>
  ): CallFuture<Calls[Name] extends (...all: never) => infer Result ? Awaited<Result> : never>;

  /**
   * Waits until the local FSM has every write that was acknowledged before this call, which makes
   * the next read of it linearizable. Set `Config.eagerCommit` to keep it fast on followers.
   *
   * @param timeout default: 10,000
   * @returns a future for the index that the FSM has reached. Every failure is safe to retry:
   *   `ERR_TIMEOUT`, `ERR_ABORTED`, `ERR_RAFT_SHUTDOWN`, `ERR_RESOURCE_EXHAUSTED`, `ERR_REMOVED`, or
   *   `ERR_UNSUPPORTED_PROTOCOL` if the leader is a Go server or has not called `serveCluster`
   *
   * @example
   * ```ts
   * import type { ClusterMember } from 'quorate/cluster';
   *
   * export async function get(cluster: ClusterMember, state: Map<string, string>, key: string) {
   *   await cluster.readIndex();
   *   return state.get(key);
   * }
   * ```
   */
  readIndex(timeout?: Timeout): Future<number>;

  /**
   * Waits for a leader, and returns it with its `meta`, which is cached for the term. Like
   * `raft.leaderWithID()`, it can name a leader that has just failed.
   *
   * @param timeout default: 10,000
   * @returns a future. `meta` is `null` if the leader runs Go, an older release, or no
   *   `serveCluster`. Errors: `ERR_TIMEOUT`, `ERR_REMOVED`, `ERR_ABORTED`, `ERR_RAFT_SHUTDOWN`,
   *   `ERR_RESOURCE_EXHAUSTED`
   *
   * @example
   * ```ts
   * import { FakeClusterMember, FakeRaft, MockFSM } from 'quorate/testing';
   *
   * await using cluster = new FakeClusterMember(new FakeRaft(new MockFSM()), {
   *   meta: { http: 'db-1:8080' },
   * });
   * console.log((await cluster.leader()).meta?.http); // where to redirect a client
   * ```
   * ```text
   * db-1:8080
   * ```
   */
  leader(timeout?: Timeout): Future<LeaderInfo & WithMeta<Meta>>;

  /**
   * Lists the servers in this server's configuration, and asks each for its `meta`. It needs no
   * leader, so call {@link ClusterMember.readIndex} first if the list must be current.
   * Its connections stay open. After a member has failed to give its `meta`, that can stay `null`
   * for another second.
   *
   * @param timeout default: 10,000
   * @returns a future. `meta` is `null` for a server that cannot tell, is silent for 2 seconds, or
   *   has not answered by the timeout. Errors: `ERR_TIMEOUT` if this server has not joined,
   *   `ERR_REMOVED`, `ERR_ABORTED`, `ERR_RAFT_SHUTDOWN`, `ERR_RESOURCE_EXHAUSTED`
   *
   * @example
   * ```ts
   * import { FakeClusterMember, FakeRaft, MockFSM } from 'quorate/testing';
   *
   * await using cluster = new FakeClusterMember(new FakeRaft(new MockFSM()), {
   *   meta: { version: 3 },
   * });
   * const members = await cluster.members();
   * console.log(members.every(({ meta }) => meta !== null && meta.version >= 3));
   * ```
   * ```text
   * true
   * ```
   */
  members(timeout?: Timeout): Future<(Server & WithMeta<Meta>)[]>;

  /**
   * Starts `job` in each term that this server leads, once the FSM has applied every earlier entry.
   * Its signal is aborted when the leadership ends, the node shuts down, or a restore begins, after
   * which it starts again. A job that throws is logged and started again, after a delay that doubles
   * from 0.1 to 10 seconds. `quorate status` reports three failures in a row, until a run lasts 30
   * seconds. The next run waits until the last has returned. Separate calls are
   * independent. **It is not a lock:** a deposed leader's job can still be running when its
   * successor's starts.
   *
   * @returns the job's result, if it returned without being aborted; it then does not run again.
   *   Resolves to `undefined` once the node shuts down and the job has returned. Never rejects
   *
   * @example
   * ```ts
   * import { setTimeout as sleep } from 'node:timers/promises';
   * import type { ClusterMember } from 'quorate/cluster';
   *
   * export function tickEverySecond(cluster: ClusterMember) {
   *   return cluster.whileLeader(async (signal) => {
   *     for (;;) {
   *       await cluster.apply(Buffer.from('tick'), signal);
   *       await sleep(1000, null, { signal });
   *     }
   *   });
   * }
   * ```
   */
  whileLeader<T>(job: (signal: AbortSignal) => MaybePromise<T>): Promise<T | undefined>;

  /**
   * Hands over the leadership, removes this server, and resolves once that has committed, even if
   * it did before. The node keeps running, whatever `shutdownOnRemove` says, so shut it down
   * next. It needs the same permission as a new server's join.
   *
   * @param timeout default: 10,000
   * @returns a future. Errors: `ERR_NO_QUORUM` if this is the last voter or too few others are current,
   *   `ERR_UNSUPPORTED_PROTOCOL` if a Go server leads, `ERR_PERMISSION_DENIED`,
   *   `ERR_UNAUTHENTICATED`. After `ERR_TIMEOUT`, `ERR_ABORTED` or `ERR_RAFT_SHUTDOWN`, the removal
   *   may still commit
   *
   * @example
   * ```ts
   * import type { Raft } from 'quorate';
   * import type { ClusterMember } from 'quorate/cluster';
   *
   * export async function scaleDown(raft: Raft, cluster: ClusterMember) {
   *   await cluster.leave(30_000);
   *   await raft.shutdown();
   * }
   * ```
   */
  leave(timeout?: Timeout): Future<void>;
}
