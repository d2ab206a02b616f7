import type { ObservationSink, RaftNode, ServerAddress, ServerID } from '../../index.ts';
import { checkSyncMethods } from '../../internal/callbacks.ts';
import {
  assertOptions,
  checkMethods,
  checkObject,
  invalidArgument,
} from '../../internal/checks.ts';
import { ComponentLogger } from '../../internal/log/component-logger.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { captureAsyncContext } from '../../internal/time/async-context.ts';
import { checkDuration, MAX_DURATION_MS } from '../../internal/time/check-duration.ts';
import { type Clock, checkClock, systemClock } from '../../internal/time/clock.ts';
import { paced } from '../../internal/time/turn-budget.ts';
import { assertFiniteNumber, assertString } from '../../internal/validators.ts';
import {
  assertServerName,
  checkComponents,
  checkNewID,
  errors,
  majorityOf,
  RaftState,
  ServerSuffrage,
  serverOf,
  votersOf,
} from '../../raft/internal.ts';
import type { ApplicationIntegration } from './application.ts';
import { type AutopilotParts, LeaderLoop } from './leader-loop.ts';
import { type Promoter, StablePromoter } from './promoter.ts';
import type { AutopilotState, ServerHealth } from './servers.ts';

/**
 * Options of {@link newAutopilot}. Go: `Option`.
 *
 * @experimental
 */
export interface AutopilotOptions {
  /** Chooses the voters and the leader. Default: a {@link StablePromoter}. */
  readonly promoter?: Promoter;
  /** The interval between state updates, in milliseconds. Must be positive. Default: 2000. */
  readonly updateInterval?: number;
  /** The interval between reconciliations, in milliseconds. Must be positive. Default: 10,000. */
  readonly reconcileInterval?: number;
  /** The logger to use. Default: hclog format on standard error, at `INFO` and above. */
  readonly logger?: Logger;
  /** The node's clock. Default: the system clock. */
  readonly clock?: Clock;
}

/**
 * Promotes new servers to voters once they are stable, and removes dead servers. Create one on
 * every server with {@link newAutopilot}; only the leader's is active. Go: `Autopilot`.
 *
 * @experimental
 */
export class Autopilot {
  readonly #parts: AutopilotParts;
  readonly #detached = captureAsyncContext();
  readonly #observer: ObservationSink;
  #isStarted = false;
  #isReconciliationEnabled = true;
  #leadership: LeaderLoop | null = null;
  /** Resolves when all leader loops have finished. */
  #ended: Promise<void> = Promise.resolve();

  /** @internal Use {@link newAutopilot}. */
  constructor(parts: AutopilotParts) {
    this.#parts = parts;
    this.#observer = {
      observe: ({ data }) => {
        if (data.kind === 'RaftState') this.#onStateChange(data.state);
        else this.#leadership?.heartbeatFailures.observe(data);
        return undefined;
      },
    };
  }

  /**
   * Starts autopilot. It is active whenever this node is the leader, so one call at startup is
   * enough. Calling it on every leadership gain, as in Go, also works. Go: `Autopilot.Start`.
   */
  start(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    const { raft } = this.#parts;
    raft.registerObserver(this.#observer);
    // If this is called from an observer, `state()` may not report the new leadership yet.
    void raft
      .verifyLeader()
      .error()
      .then(() => {
        const isIdle = this.#isStarted && this.#leadership === null;
        if (isIdle && raft.state() === RaftState.Leader) this.#onStateChange(RaftState.Leader);
      });
  }

  /**
   * Stops autopilot. No new change starts after this call, but one in progress may still complete.
   * Go: `Autopilot.Stop`.
   *
   * @returns resolves when all background work has finished; never rejects
   */
  stop(): Promise<void> {
    this.#isStarted = false;
    this.#parts.raft.deregisterObserver(this.#observer);
    this.#endLeadership();
    return paced(this.#parts.clock, this.#ended);
  }

  /**
   * Returns true if autopilot is started and this node is the leader. On a leader, it becomes true
   * shortly after `start()`. Go: `Autopilot.IsRunning`.
   */
  isRunning(): boolean {
    return this.#leadership !== null;
  }

  /**
   * Returns the latest cluster state, or `null` if this node is not the leader or has not computed
   * one yet. Go: `Autopilot.GetState`.
   */
  getState(): AutopilotState | null {
    return this.#leadership?.state ?? null;
  }

  /** Returns a member's health, or `null` if it is unknown. Go: `Autopilot.GetServerHealth`. */
  getServerHealth(id: ServerID): ServerHealth | null {
    assertString('id', id);
    return this.getState()?.servers.get(id)?.health ?? null;
  }

  /** Returns the number of voters in the latest configuration. Go: `Autopilot.NumVoters`. */
  numVoters(): number {
    return votersOf(this.#parts.raft.getConfiguration().configuration()).length;
  }

  /**
   * Adds a server as a non-voter, to be promoted once it is stable. If an unresponsive member has
   * the same address, the new server replaces it. For an existing member, only the address is
   * updated. Go: `Autopilot.AddServer`.
   *
   * @returns rejects with `ErrNotLeader` if autopilot is not running on this node; with
   *   `ERR_ADDRESS_IN_USE` if the member at this address still responds; with `ERR_QUORUM_AT_RISK`
   *   if the cluster is too small to lose that member; otherwise like `Raft.addNonvoter` or, for a
   *   voter, `Raft.addVoter`
   */
  async addServer(server: { id: ServerID; address: ServerAddress }): Promise<void> {
    await paced(this.#parts.clock, this.#addServer(server));
  }

  async #addServer(server: { id: ServerID; address: ServerAddress }): Promise<void> {
    checkObject('server', 'an object with id and address', server);
    const id = assertServerName('id', server.id);
    const address = assertServerName('address', server.address);
    const { raft } = this.#parts;
    const leadership = this.#leadership;
    if (leadership === null) throw new errors.ErrNotLeader();
    const now = raft.getConfiguration();
    const configuration = now.configuration();
    const member = serverOf(configuration, id);
    if (member?.address === address) return;
    if (member === undefined) checkNewID(id); // before another member is removed for its sake
    let index = now.index();
    const other = configuration.servers.find((known) => known.address === address);
    if (other !== undefined) {
      if (!leadership.heartbeatFailures.has(other.id)) throw addressInUse(other.id, address);
      const voters = votersOf(configuration).length;
      const isVoter = other.suffrage === ServerSuffrage.Voter;
      if (isVoter && voters - 1 < majorityOf(voters)) throw quorumAtRisk();
      const removal = raft.removeServer(other.id, index);
      await removal;
      index = removal.index();
      this.#parts.logger.info({ address }, 'removed server with duplicate address');
    }
    if (member?.suffrage === ServerSuffrage.Voter) await raft.addVoter(id, address, index);
    else await raft.addNonvoter(id, address, index);
    this.removeDeadServers();
  }

  /**
   * Removes a server regardless of its health; does nothing for a non-member. Rejects like
   * `Raft.removeServer`. Go: `Autopilot.RemoveServer`.
   */
  async removeServer(id: ServerID): Promise<void> {
    await paced(this.#parts.clock, this.#removeServer(id));
  }

  async #removeServer(id: ServerID): Promise<void> {
    assertString('id', id);
    const { raft } = this.#parts;
    if (serverOf(raft.getConfiguration().configuration(), id) === undefined) return;
    await raft.removeServer(id);
  }

  /**
   * Triggers dead server cleanup without waiting for the next round. Has no effect unless
   * `cleanupDeadServers` is set. Go: `Autopilot.RemoveDeadServers`.
   */
  removeDeadServers(): void {
    this.#leadership?.removeDeadServers();
  }

  /** Allows changes again after `disableReconciliation()`. Go: `Autopilot.EnableReconciliation`. */
  enableReconciliation(): void {
    if (!this.#isReconciliationEnabled) this.#parts.logger.info({}, 'reconciliation now enabled');
    this.#isReconciliationEnabled = true;
  }

  /**
   * Suspends automatic changes, for example during maintenance. State updates continue.
   * Go: `Autopilot.DisableReconciliation`.
   */
  disableReconciliation(): void {
    if (this.#isReconciliationEnabled) this.#parts.logger.info({}, 'reconciliation now disabled');
    this.#isReconciliationEnabled = false;
  }

  /** Returns whether automatic changes are enabled. Go: `Autopilot.ReconciliationEnabled`. */
  reconciliationEnabled(): boolean {
    return this.#isReconciliationEnabled;
  }

  #onStateChange(state: RaftState): void {
    this.#endLeadership();
    if (state !== RaftState.Leader) return;
    const leadership = new LeaderLoop(this.#parts, () => this.#isReconciliationEnabled);
    this.#leadership = leadership;
    this.#ended = this.#ended.then(() => this.#detached(() => leadership.run()));
  }

  #endLeadership(): void {
    this.#leadership?.end();
    this.#leadership = null;
  }
}

function addressInUse(id: ServerID, address: ServerAddress): RaftError {
  const text = `${id} still responds at ${address}: stop it, or give the new server another address`;
  return new RaftError('ERR_ADDRESS_IN_USE', text);
}

function quorumAtRisk(): RaftError {
  const text =
    'Preventing server addition that would require removal of too many servers and cause cluster ' +
    'instability';
  return new RaftError('ERR_QUORUM_AT_RISK', text);
}

/**
 * Creates the autopilot for one server. Go: `New`.
 *
 * @param raft the local node
 * @param app reports which servers are alive and their replication progress
 * @returns an autopilot to `start()`, and to `stop()` before the process exits. Throws
 *   `ERR_INVALID_ARGUMENT` if an interval is not positive
 *
 * @experimental
 */
export function newAutopilot(
  raft: RaftNode,
  app: ApplicationIntegration,
  options: AutopilotOptions = {},
): Autopilot {
  checkComponents({ raft });
  checkMethods('app', app, [
    'autopilotConfig',
    'knownServers',
    'fetchServerStats',
    'removeFailedServer',
  ]);
  assertOptions('options', options, [
    'promoter',
    'updateInterval',
    'reconcileInterval',
    'logger',
    'clock',
  ]);
  const {
    promoter = new StablePromoter(),
    updateInterval: updateIntervalMs = 2000,
    reconcileInterval: reconcileIntervalMs = 10_000,
    clock = systemClock,
  } = options;
  checkSyncMethods('app', app, ['autopilotConfig', 'knownServers']);
  checkSyncMethods('promoter', promoter, [
    'calculatePromotionsAndDemotions',
    'filterFailedServerRemovals',
  ]);
  checkClock(clock);
  checkMethods('promoter', promoter, ['calculatePromotionsAndDemotions']);
  if (!(updateIntervalMs > 0 && reconcileIntervalMs > 0)) {
    const text = `expected intervals above 0, got ${updateIntervalMs} and ${reconcileIntervalMs}`;
    throw invalidArgument(text);
  }
  assertFiniteNumber('updateInterval', updateIntervalMs);
  assertFiniteNumber('reconcileInterval', reconcileIntervalMs);
  checkDuration('updateInterval', updateIntervalMs, MAX_DURATION_MS, invalidArgument);
  checkDuration('reconcileInterval', reconcileIntervalMs, MAX_DURATION_MS, invalidArgument);
  const logger = new ComponentLogger('autopilot', options.logger);
  const intervals = { updateIntervalMs, reconcileIntervalMs };
  return new Autopilot({ raft, app, promoter, logger, clock, ...intervals });
}
