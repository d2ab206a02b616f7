import {
  Configuration,
  hasVote,
  type Server,
  type ServerAddress,
  type ServerID,
} from '../raft/configuration.ts';
import type { Raft } from '../raft/raft.ts';
import { raftStateToString } from '../raft/state.ts';
import type { Timeout } from '../raft/timeout.ts';
import type { StateMachine } from './commands/replicated-fsm.ts';
import type { ReplicaEvents, ReplicaListener } from './events/listeners.ts';
import type { Lock, LockOptions, Locks, OnceOptions } from './locks/locks.ts';
import type { ReplicaRunner } from './runner.ts';
import type { Tick } from './time/cluster-clock.ts';

/** The commands of a state machine. */
export type CommandOf<M extends StateMachine> = Exclude<Parameters<M['apply']>[0], Tick>;
/** The result of a command. An `Error` that `apply` returns is thrown to the caller. */
export type ResponseOf<M extends StateMachine> = Exclude<Awaited<ReturnType<M['apply']>>, Error>;

/** Applies commands to one of the state machines of a replica. */
export interface Applier<M extends StateMachine> {
  /** See {@link Replica.apply}. */
  apply(command: CommandOf<M>, timeout?: Timeout): Promise<ResponseOf<M>>;
}

/** What {@link Replica.status} shows. */
export interface ReplicaStatus {
  /** Its name. */
  readonly id: ServerID;
  /** See {@link Replica.ready}. */
  readonly ready: boolean;
  /** See {@link Replica.live}. */
  readonly live: boolean;
  /** What it does: "Starting", or a state of Raft, such as "Follower". */
  readonly role: string;
  /** Whether it counts for a majority. False until it is a member, and for one without a vote. */
  readonly voter: boolean;
  /** Why it has not started yet, and what it waits for; `null` when it has. */
  readonly waitsFor: string | null;
  /** The name of the leader; empty if this replica knows none. */
  readonly leader: ServerID;
  /** The term of Raft: it rises with each election. */
  readonly term: number;
  /** The newest entry of the log that is committed. */
  readonly committed: number;
  /** The newest entry that was given to the state machines. */
  readonly applied: number;
  /** The members, as this replica knows them. */
  readonly members: readonly Server[];
}

/** Default limit for a call, in milliseconds. */
const DEFAULT_TIMEOUT_MS = 10_000;

/**
 * One copy of replicated state machines, in this process. Made by {@link startReplica}. Every
 * method works on every replica, whichever leads.
 */
export class Replica<
  M extends StateMachine = StateMachine,
  Others extends Record<string, StateMachine> = Record<never, StateMachine>,
> implements Applier<M>
{
  /** Its name. */
  readonly id: ServerID;
  /** The state machines that were given as `machines`: `replica.machines.locks.apply(command)`. */
  readonly machines: { readonly [Name in keyof Others]: Applier<Others[Name]> };
  readonly #runner: ReplicaRunner;
  readonly #locks: Locks;

  /** @internal Use {@link startReplica}. */
  constructor(
    runner: ReplicaRunner,
    locks: Locks,
    id: ServerID,
    names: readonly (keyof Others & string)[],
  ) {
    this.#runner = runner;
    this.#locks = locks;
    void runner.stopped.then(() => locks.close());
    this.id = id;
    const applierOf = (name: string): Applier<StateMachine> => ({
      apply: (command, timeout = DEFAULT_TIMEOUT_MS) => runner.apply(name, command, timeout),
    });
    // The names are those of `Others`, and each applier gives its commands to that state machine.
    this.machines = Object.fromEntries(names.map((name) => [name, applierOf(name)])) as {
      readonly [Name in keyof Others]: Applier<Others[Name]>;
    };
  }

  /**
   * Applies a command on all replicas, exactly once. Waits through elections. When it resolves,
   * this process has applied the command, too, so the next read here shows it. Commands of one
   * process are applied in the order of the calls.
   *
   * If this process is paused for a minute, the call may end with its timeout afterwards. The
   * command was then applied at most once.
   *
   * @param command data: what JSON has, and bytes, dates and bigints
   * @param timeout limit for the whole call, in milliseconds, 0 for none; or an object with an
   *   `AbortSignal`. Default: 10,000
   * @returns the result of `apply` of the state machine; an `Error` that it returned is thrown.
   *   After `ERR_NOT_APPLIED` and `ERR_INVALID_ARGUMENT` the command was not applied, and never
   *   will be; after `ERR_OUTCOME_UNKNOWN` it may have been applied, or may be in a moment
   */
  apply(command: CommandOf<M>, timeout: Timeout = DEFAULT_TIMEOUT_MS): Promise<ResponseOf<M>> {
    // The state machine named '' is `M`.
    return this.#runner.apply('', command, timeout) as Promise<ResponseOf<M>>;
  }

  /**
   * Makes the next read of a state machine here linearizable: it shows everything that was applied
   * anywhere before this call. Without it, a read may be a moment behind, or a minute if this
   * process was paused for a minute.
   *
   * @param timeout as for {@link Replica.apply}
   * @returns rejects with `ERR_TIMEOUT`, which says why, or `ERR_ABORTED`
   */
  sync(timeout: Timeout = DEFAULT_TIMEOUT_MS): Promise<void> {
    return this.#runner.sync(timeout);
  }

  /**
   * Waits until this process has a lock that no other one has. It renews itself, and ends `ttl`
   * after its holder has died. The clocks of the machines need not agree.
   *
   * If this process is paused for a minute, another one gets the lock. When this one goes on, its
   * signal is aborted, but it may do one more step before it notices: only {@link Lock.token}
   * protects other systems from that.
   *
   * @param name any name; all replicas mean the same lock
   * @returns rejects with `ERR_ABORTED`, or the reason for which the replica has closed
   */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return this.#locks.acquire(name, options);
  }

  /**
   * Runs a job on one replica at a time: call it on all of them. When the replica that runs the job
   * fails, another one starts it, after about 10 seconds. It is a {@link Replica.lock} with a job,
   * and guarantees the same: if this process is paused for a minute, another replica runs the job
   * meanwhile, and this one goes on with it until it notices its signal.
   *
   * @param job gets a signal, which is aborted when another replica may take over (it must end
   *   then), and a fencing token, see {@link Lock.token}
   * @returns what the job returned; `undefined` when the replica closes. Rejects with what the job
   *   threw. Then the job starts on another replica that has called this
   */
  whileLeader<T>(job: (signal: AbortSignal, token: number) => Promise<T>): Promise<T | undefined> {
    return this.#locks.whileHeld('quorate/leader', job);
  }

  /**
   * Runs a job on one of all replicas that call this with the same name, and never again:
   * `replica.once('report/2026-12-17', writeReport)`. All calls wait until it is done.
   *
   * If the process that runs it is paused for a minute, it counts as dead: another one runs the job
   * again, unless `interrupted` is `leave`.
   *
   * @param name a name for this run, such as the time for which it is planned, in UTC
   * @param job gets a signal and a token, as with {@link Replica.whileLeader}
   * @returns what the job returned on the replica that ran it, `undefined` on the others. Rejects
   *   with what the job threw; then another replica runs it, unless `interrupted` is `leave`
   */
  once<T>(
    name: string,
    job: (signal: AbortSignal, token: number) => Promise<T>,
    options: OnceOptions = {},
  ): Promise<T | undefined> {
    return this.#locks.once(name, job, options);
  }

  /**
   * Calls `listener` for each event of one type; the events are in `docs/replicas.md`. What a
   * listener throws is logged, and harms nothing.
   *
   * @returns call it to remove the listener
   *
   * @example
   * ```ts
   * import { replicatedMap, startReplica } from 'quorate/replica';
   *
   * const settings = replicatedMap<string, number>();
   * const peers = { a: '127.0.0.1:7407' };
   * const replica = await startReplica({ id: 'a', peers, data: 'events', machine: settings });
   * replica.on('apply', ({ command }) => console.log(command));
   * await replica.apply({ set: ['limit', 10] });
   * await replica.close();
   * ```
   * ```text
   * { set: [ 'limit', 10 ] }
   * ```
   */
  on<T extends keyof ReplicaEvents>(type: T, listener: ReplicaListener<T>): () => void {
    return this.#runner.events.on(type, listener);
  }

  /**
   * Makes this replica and the one at `address` members of one cluster. One of them must be a
   * member; the other one joins it. That one has no data, and was started with `join`, which may be
   * empty.
   *
   * @param timeout as for {@link Replica.apply}
   * @returns resolves when the other one is a member, and rejects with `ERR_INVALID_CONFIG` if it
   *   cannot be
   */
  join(address: ServerAddress, timeout: Timeout = DEFAULT_TIMEOUT_MS): Promise<void> {
    return this.#runner.membership.join(address, timeout);
  }

  /**
   * Ends the membership of a replica for good, and stops it if it runs. Started again, it joins as
   * a new member.
   *
   * @param address where the others reach it. Default: this replica, which is closed in any case
   * @param timeout as for {@link Replica.apply}
   * @returns resolves when it is no member any more; rejects with `ERR_NOT_MEMBER` if there is none
   *   at this address, and with `ERR_INVALID_CONFIGURATION` for the last one that votes
   */
  async leave(address?: ServerAddress, timeout: Timeout = DEFAULT_TIMEOUT_MS): Promise<void> {
    if (address !== undefined && address !== this.#runner.address) {
      return this.#runner.membership.leave(address, timeout);
    }
    await this.#locks.close();
    await this.#runner.leave(timeout);
  }

  /**
   * A snapshot of all state machines here, for a replica elsewhere: its listener of `refresh`
   * returns the same bytes, and so need not get them from the leader.
   *
   * @param index up to which entry of the log it must reach at least. Default: the newest snapshot
   *   that there is
   * @returns rejects as `raft.snapshot()` does if there is none yet and none can be taken
   */
  snapshot(index = 1): Promise<AsyncIterable<Uint8Array>> {
    return this.#runner.snapshot(index);
  }

  /**
   * For a readiness probe: true when this replica is a member, with its vote if it has one, and has
   * all that was written before it started, until it closes. It stays true while there is no
   * leader. In a rolling update, go on to the next replica when this is true.
   */
  get ready(): boolean {
    return this.#runner.isReady;
  }

  /** For a liveness probe: true until the replica has stopped. A restart helps only then. */
  get live(): boolean {
    return this.#runner.isLive;
  }

  /** Resolves when the replica has stopped: with the reason, or `null` after `close()`. */
  get stopped(): Promise<Error | null> {
    return this.#runner.stopped;
  }

  /** The Raft node, for everything else; `null` until {@link ReplicaStatus.waitsFor} is. */
  get raft(): Raft | null {
    return this.#runner.raft;
  }

  /** The replica as it is now, for people. */
  status(): ReplicaStatus {
    const { raft, waitsFor } = this.#runner;
    const configuration = raft?.getConfiguration().configuration() ?? new Configuration();
    return {
      id: this.id,
      ready: this.ready,
      live: this.live,
      role: raft === null ? 'Starting' : raftStateToString(raft.state()),
      voter: hasVote(configuration, this.id),
      waitsFor,
      leader: raft?.leaderWithID().id ?? '',
      term: raft?.currentTerm() ?? 0,
      committed: raft?.commitIndex() ?? 0,
      applied: raft?.appliedIndex() ?? 0,
      members: configuration.servers,
    };
  }

  /**
   * Stops in order: releases its locks, waits a moment for commands under way, lets another replica
   * lead, and closes port and files. Call it on SIGTERM. The replica stays a member, and goes on
   * when it is started again.
   */
  async close(): Promise<void> {
    await this.#locks.close();
    await this.#runner.close();
  }

  /** Closes the replica when the block ends that declared it with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
