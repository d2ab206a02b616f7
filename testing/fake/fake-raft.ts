import { Channel, overrideNotify } from '../../internal/channel.ts';
import { isPromiseLike, newDeferred } from '../../internal/deferred.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { checkParts } from '../../raft/arguments.ts';
import { defaultConfig, type ReloadableConfig, reloadableOf } from '../../raft/config.ts';
import {
  Configuration,
  ConfigurationChangeCommand,
  nextConfiguration,
  type ServerAddress,
  type ServerID,
  ServerSuffrage,
} from '../../raft/configuration.ts';
import {
  asError,
  ErrCantBootstrap,
  ErrLeadershipLost,
  ErrNotLeader,
  ErrRaftShutdown,
  ErrUnsupportedProtocol,
  throwIfError,
} from '../../raft/errors.ts';
import {
  type ApplyFuture,
  type ConfigurationFuture,
  EntryFuture,
  type Future,
  type IndexFuture,
  KnownConfiguration,
  rejectedFuture,
  SettableFuture,
  type SnapshotFuture,
} from '../../raft/future.ts';
import type { LeaderInfo, LogInput, RaftNode } from '../../raft/node.ts';
import type { ObservationData, ObservationSink } from '../../raft/observation.ts';
import { type FSM, isBatchingFSM, isConfigurationStore } from '../../raft/ports/fsm.ts';
import { type Log, LogType, type MaybePromise } from '../../raft/ports/log.ts';
import type { SnapshotMeta } from '../../raft/ports/snapshot.ts';
import { RaftState, raftStateToString } from '../../raft/state.ts';
import type { Timeout } from '../../raft/timeout.ts';
import { validateCommand } from '../../raft/validate-command.ts';
import { AppliedIndex } from './applied-index.ts';
import { FakeSnapshot, persisted } from './fake-snapshot.ts';
import { InOrder } from './in-order.ts';
import type { FakeRaftOptions } from './options.ts';

const NOBODY: LeaderInfo = { id: '', address: '' };

/**
 * A node without a cluster, for tests of code that uses a `RaftNode`. It passes every command to
 * the state machine at once, without log, disk, network or timers. It starts as the leader; after
 * {@link FakeRaft.loseLeadership} it rejects requests as a follower does.
 *
 * @example
 * ```ts
 * import { FakeRaft, MockFSM } from 'quorate/testing';
 *
 * const raft = new FakeRaft(new MockFSM());
 * await raft.apply(new TextEncoder().encode('hello'));
 * raft.loseLeadership();
 * console.log((await raft.barrier().error())?.message);
 * ```
 * ```text
 * node is not the leader
 * ```
 */
export class FakeRaft implements RaftNode {
  /** The error that stopped the node: always null for a fake. */
  readonly fatal = null;
  readonly #ended = newDeferred<null>();
  /** Resolves after `shutdown()`. */
  readonly stopped: Promise<Error | null> = this.#ended.promise;
  readonly #fsm: FSM;
  readonly #self: LeaderInfo;
  readonly #leaderCh = new Channel<boolean>(1);
  readonly #observers = new Set<ObservationSink>();
  readonly #inFlight = new Set<EntryFuture>();
  #state: RaftState;
  #leader: LeaderInfo;
  #term = 1;
  #lastIndex = 1;
  readonly #applied = new AppliedIndex();
  #snapshotIndex = 0;
  #configuration: Configuration;
  #configurationIndex = 1;
  #reloadable = reloadableOf(defaultConfig());
  /** Calls to the state machine, in order. */
  readonly #work = new InOrder();

  /** @param fsm gets every command in order, one at a time */
  constructor(fsm: FSM, options: FakeRaftOptions = {}) {
    const { self = { id: 'fake', address: 'fake' }, leads = true } = options;
    checkParts({ fsm });
    this.#fsm = fsm;
    this.#self = self;
    this.#state = leads ? RaftState.Leader : RaftState.Follower;
    this.#leader = leads ? self : NOBODY;
    this.#configuration = new Configuration([{ ...self, suffrage: ServerSuffrage.Voter }]);
    if (leads) overrideNotify(this.#leaderCh, true);
  }

  /**
   * Makes this node a follower of `leader`; by default, no leader is known. Commands that the state
   * machine has not answered yet fail with `ErrLeadershipLost`, as on a real node, and may still be
   * applied.
   */
  loseLeadership(leader: LeaderInfo = NOBODY): void {
    if (this.#state === RaftState.Shutdown) return;
    const led = this.#state === RaftState.Leader;
    for (const future of this.#inFlight) future.lost(ErrLeadershipLost);
    this.#inFlight.clear();
    this.#become(RaftState.Follower, leader);
    if (led) overrideNotify(this.#leaderCh, false);
  }

  /** Makes this node the leader of the next term. */
  gainLeadership(): void {
    if (this.#state === RaftState.Shutdown || this.#state === RaftState.Leader) return;
    this.#term += 1;
    // A new leader appends an entry of its own.
    this.#lastIndex += 1;
    if (this.#work.isIdle) this.#applied.advance(this.#lastIndex);
    this.#become(RaftState.Leader, this.#self);
    overrideNotify(this.#leaderCh, true);
  }

  apply(command: Uint8Array): ApplyFuture {
    return this.applyLog({ data: command });
  }

  applyLog({ data = null, extensions = null }: LogInput): ApplyFuture {
    const error = validateCommand(this.#fsm, { data, extensions });
    if (error !== null) return rejectedFuture(error);
    const copies = { data: data?.slice() ?? null, extensions: extensions?.slice() ?? null };
    return this.#propose(LogType.LogCommand, copies, (log) => {
      if (!isBatchingFSM(this.#fsm)) return this.#fsm.apply(log);
      const results = this.#fsm.applyBatch([log]);
      return isPromiseLike(results) ? results.then(([first]) => first) : results[0];
    });
  }

  barrier(): Future {
    return this.#propose(LogType.LogBarrier, {}, () => {});
  }

  verifyLeader(): Future {
    return this.#answer(() => undefined);
  }

  readIndex(): Future<number> {
    const index = this.#lastIndex;
    return this.#answer(() => index);
  }

  untilApplied(index: number, timeout: Timeout = 0): Future {
    return this.#applied.until(index, timeout);
  }

  getConfiguration(): ConfigurationFuture {
    return new KnownConfiguration(this.#configuration.clone(), this.#configurationIndex);
  }

  /** Fails with `ErrCantBootstrap`: it starts as a cluster of one. */
  bootstrapCluster(): Future {
    return rejectedFuture(ErrCantBootstrap);
  }

  addPeer(): Future {
    return rejectedFuture(ErrUnsupportedProtocol);
  }

  removePeer(): Future {
    return rejectedFuture(ErrUnsupportedProtocol);
  }

  addVoter(id: ServerID, address: ServerAddress, prevIndex = 0): IndexFuture {
    return this.#change(ConfigurationChangeCommand.AddVoter, id, address, prevIndex);
  }

  addNonvoter(id: ServerID, address: ServerAddress, prevIndex = 0): IndexFuture {
    return this.#change(ConfigurationChangeCommand.AddNonvoter, id, address, prevIndex);
  }

  demoteVoter(id: ServerID, prevIndex = 0): IndexFuture {
    return this.#change(ConfigurationChangeCommand.DemoteVoter, id, '', prevIndex);
  }

  removeServer(id: ServerID, prevIndex = 0): IndexFuture {
    return this.#change(ConfigurationChangeCommand.RemoveServer, id, '', prevIndex);
  }

  /** Transfers the leadership to the first other voter, if there is one. */
  leadershipTransfer(): Future {
    const other = this.#configuration.servers.find(
      ({ id, suffrage }) => id !== this.#self.id && suffrage === ServerSuffrage.Voter,
    );
    if (other === undefined)
      return rejectedFuture(this.#problem() ?? new Error('cannot find peer'));
    return this.leadershipTransferToServer(other.id, other.address);
  }

  leadershipTransferToServer(id: ServerID, address: ServerAddress): Future {
    return this.#answer(() => this.loseLeadership({ id, address }));
  }

  reloadConfig(config: ReloadableConfig): void {
    this.#reloadable = { ...config };
  }

  reloadableConfig(): ReloadableConfig {
    return { ...this.#reloadable };
  }

  snapshot(): SnapshotFuture {
    const future = new FakeSnapshot();
    if (this.#state === RaftState.Shutdown) future.fail(ErrRaftShutdown);
    const index = this.#lastIndex;
    this.#work.settle(
      async () => persisted(await this.#fsm.snapshot()),
      (bytes) => {
        this.#snapshotIndex = index;
        const configuration = this.#configuration.clone();
        const configurationIndex = this.#configurationIndex;
        future.taken({ index, term: this.#term, configuration, configurationIndex }, bytes);
      },
      (error) => future.fail(asError(error)),
    );
    return future;
  }

  restore(_meta: SnapshotMeta, reader: AsyncIterable<Uint8Array>): Future {
    return this.#propose(LogType.LogNoop, {}, async () => {
      throwIfError(await this.#fsm.restore(reader));
    });
  }

  shutdown(): Future {
    const future = new SettableFuture<void>();
    if (this.#state !== RaftState.Shutdown) {
      for (const waiting of this.#inFlight) waiting.lost(ErrRaftShutdown);
      this.#inFlight.clear();
      this.#become(RaftState.Shutdown, NOBODY);
      this.#leaderCh.close();
      this.#applied.close();
    }
    this.#work.run(() => {
      this.#ended.resolve(null);
      future.succeed();
    });
    return future;
  }

  state(): RaftState {
    return this.#state;
  }

  leader(): ServerAddress {
    return this.#leader.address;
  }

  leaderWithID(): LeaderInfo {
    return this.#leader;
  }

  leaderCh(): Channel<boolean> {
    return this.#leaderCh;
  }

  stats(): Record<string, string> {
    return {
      state: raftStateToString(this.#state),
      term: String(this.#term),
      last_log_index: String(this.#lastIndex),
      commit_index: String(this.#lastIndex),
      applied_index: String(this.#applied.index),
      last_snapshot_index: String(this.#snapshotIndex),
    };
  }

  /** Always `fake`. */
  clusterID(): string {
    return 'fake';
  }

  lastContact(): Date | null {
    return null;
  }

  lastIndex(): number {
    return this.#lastIndex;
  }

  commitIndex(): number {
    return this.#lastIndex;
  }

  appliedIndex(): number {
    return this.#applied.index;
  }

  currentTerm(): number {
    return this.#term;
  }

  registerObserver(observer: ObservationSink): void {
    this.#observers.add(observer);
  }

  deregisterObserver(observer: ObservationSink): void {
    this.#observers.delete(observer);
  }

  #problem(): Error | null {
    if (this.#state === RaftState.Shutdown) return ErrRaftShutdown;
    return this.#state === RaftState.Leader ? null : ErrNotLeader;
  }

  #propose<Response>(
    type: LogType,
    { data = null, extensions = null }: Partial<Pick<Log, 'data' | 'extensions'>>,
    run: (log: Log) => MaybePromise<Response>,
  ): EntryFuture<Response> {
    const problem = this.#problem();
    if (problem !== null) return rejectedFuture(problem);
    const future = new EntryFuture<Response>();
    this.#lastIndex += 1;
    const [index, term] = [this.#lastIndex, this.#term];
    const log: Log = { index, term, type, data, extensions, appendedAt: systemClock.wallTime() };
    future.setIndex(index);
    this.#inFlight.add(future);
    const finish = (response: Response): void => {
      this.#applied.advance(index);
      this.#inFlight.delete(future);
      future.applied(response);
    };
    const giveUp = (error: unknown): void => {
      this.#inFlight.delete(future);
      future.lost(asError(error));
    };
    this.#work.settle(() => run(log), finish, giveUp);
    return future;
  }

  #change(
    command: ConfigurationChangeCommand,
    serverID: ServerID,
    serverAddress: ServerAddress,
    prevIndex: number,
  ): IndexFuture {
    const problem = this.#problem();
    if (problem !== null) return rejectedFuture(problem);
    let next: Configuration;
    try {
      const change = { command, serverID, serverAddress, prevIndex };
      next = nextConfiguration(this.#configuration, this.#configurationIndex, change);
    } catch (error) {
      return rejectedFuture(asError(error));
    }
    const future = this.#propose(LogType.LogConfiguration, {}, ({ index }) => {
      if (isConfigurationStore(this.#fsm)) this.#fsm.storeConfiguration(index, next.clone());
    });
    this.#configuration = next;
    this.#configurationIndex = this.#lastIndex;
    return future;
  }

  #answer<T>(act: () => T): Future<T> {
    const future = new SettableFuture<T>();
    const problem = this.#problem();
    if (problem !== null) future.fail(problem);
    else this.#work.run(() => void future.succeed(act()));
    return future;
  }

  #become(state: RaftState, leader: LeaderInfo): void {
    const before = this.#leader;
    this.#leader = leader;
    if (state !== this.#state) {
      this.#state = state;
      this.#tell({ kind: 'RaftState', state });
    }
    const { id: leaderID, address: leaderAddr } = leader;
    if (leaderID === before.id && leaderAddr === before.address) return;
    this.#tell({ kind: 'LeaderObservation', leader: leaderAddr, leaderAddr, leaderID });
  }

  #tell(data: ObservationData): void {
    for (const observer of this.#observers) void observer.observe({ raft: this, data });
  }
}
