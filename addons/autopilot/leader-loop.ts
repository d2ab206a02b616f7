import type { RaftNode, ServerID } from '../../index.ts';
import { onAbort } from '../../internal/abort.ts';
import { catchRejection, requireSync } from '../../internal/callbacks.ts';
import type { Logger } from '../../internal/log/logger.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { sleep } from '../../internal/time/wait.ts';
import type { ApplicationIntegration } from './application.ts';
import { type AutopilotConfig, withDefaults } from './config.ts';
import { HeartbeatFailures } from './heartbeat-failures.ts';
import type { Promoter } from './promoter.ts';
import { hasLeft, planRemovals } from './removal.ts';
import type { AutopilotServer, AutopilotState, ServerState, ServerStats } from './servers.ts';
import { nextState } from './state.ts';
import { planVotingChanges, type VotingChange } from './voting-changes.ts';

const UPDATE_FAILED = 'Error when computing next state';

/** Autopilot's dependencies and settings. */
export interface AutopilotParts {
  readonly raft: RaftNode;
  readonly app: ApplicationIntegration;
  readonly promoter: Promoter;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly updateIntervalMs: number;
  readonly reconcileIntervalMs: number;
}

/** A state, and what it was computed from. */
interface View {
  readonly state: AutopilotState;
  readonly config: AutopilotConfig;
  /** The configuration index. A change is rejected if there is a newer configuration. */
  readonly configurationIndex: number;
  readonly computedMs: number;
}

/**
 * Runs autopilot for one period of leadership. A single loop does all the work, so planning never
 * overlaps with executing a plan. Go: `beginExecution`.
 */
export class LeaderLoop {
  readonly heartbeatFailures: HeartbeatFailures;
  readonly #parts: AutopilotParts;
  /** Checked before each change, because reconciliation can be disabled at any time. */
  readonly #isReconciliationEnabled: () => boolean;
  readonly #ending = new AbortController();
  #view: View | null = null;
  /** False from the start of an update until it succeeds. */
  #isViewCurrent = false;
  #isCleanupDue = false;
  #pause = new AbortController();

  constructor(parts: AutopilotParts, reconciles: () => boolean) {
    this.#parts = parts;
    this.#isReconciliationEnabled = reconciles;
    this.heartbeatFailures = new HeartbeatFailures(parts.clock);
  }

  get state(): AutopilotState | null {
    return this.#view?.state ?? null;
  }

  /** Triggers dead server cleanup immediately. */
  removeDeadServers(): void {
    this.#isCleanupDue = true;
    this.#pause.abort();
  }

  /** Signals `run` to return. No change starts after this call. */
  end(): void {
    this.#ending.abort();
    this.#pause.abort();
  }

  /** Runs until `end()` is called. Never rejects. */
  async run(): Promise<void> {
    const { clock, logger, updateIntervalMs, reconcileIntervalMs } = this.#parts;
    logger.debug({}, 'autopilot is now running');
    let reconciledMs = clock.monotonicMs();
    while (!this.#hasEnded) {
      await this.#attempt(UPDATE_FAILED, () => this.#update());
      if (this.#isCleanupDue) {
        this.#isCleanupDue = false;
        await this.#attempt('Failed to prune dead servers', () => this.#remove());
      } else if (clock.monotonicMs() - reconciledMs >= reconcileIntervalMs) {
        reconciledMs = clock.monotonicMs();
        const failure = 'Failed to reconcile current state with the desired state';
        await this.#attempt(failure, () => this.#reconcile());
        // Removal needs the state after these changes.
        this.#isCleanupDue = true;
      }
      this.#pause = new AbortController();
      if (!this.#hasEnded) await sleep(clock, updateIntervalMs, this.#pause.signal);
    }
    logger.debug({}, 'autopilot is now stopped');
  }

  get #hasEnded(): boolean {
    return this.#ending.signal.aborted;
  }

  /** Runs a step and logs any error. The next round retries. */
  async #attempt(failure: string, step: () => Promise<void>): Promise<void> {
    if (this.#hasEnded) return;
    try {
      await step();
    } catch (error) {
      if (!this.#hasEnded) this.#parts.logger.error({ error }, failure);
    }
  }

  async #update(): Promise<void> {
    const { raft, app, clock, logger, updateIntervalMs } = this.#parts;
    // Servers were not observed during a failed update, so that time must not count as stable.
    const previous = this.#isViewCurrent ? this.state : null;
    this.#isViewCurrent = false;
    // A deposed leader must not assess health from stale information.
    await raft.verifyLeader();
    if (this.#hasEnded) return;
    const { id } = raft.leaderWithID();
    // The log of a leader ends with an entry of its own term.
    const leader = { id, lastTerm: raft.currentTerm(), lastIndex: raft.lastIndex() };
    const knownServers = () => requireSync('app.knownServers', app.knownServers());
    const others = [...knownServers().values()].filter(
      (server) => server.id !== id && server.nodeStatus === 'alive',
    );
    const { signal } = this.#ending;
    const stats = await fetchStats(others, { app, clock, limitMs: updateIntervalMs / 2, signal });
    if (this.#hasEnded) return;
    const config = withDefaults(requireSync('app.autopilotConfig', app.autopilotConfig()));
    const now = raft.getConfiguration();
    const computedMs = clock.monotonicMs();
    const state = nextState({
      config,
      configuration: now.configuration(),
      leader,
      // Read again: a server may have failed or returned during the wait.
      known: knownServers(),
      stats,
      outagesMs: this.heartbeatFailures.durationsMs(),
      emptiedVoters: raft.status().emptiedVoters,
      previous,
      elapsedMs: computedMs - (this.#view?.computedMs ?? computedMs),
    });
    this.#view = { state, config, configurationIndex: now.index(), computedMs };
    this.#isViewCurrent = true;
    catchRejection(app.notifyState?.(state), (error) => logger.error({ error }, UPDATE_FAILED));
  }

  /** The view to plan from, or `null` if no change may begin now. */
  #viewForChange(): View | null {
    const view = this.#view;
    if (view === null || !this.#isViewCurrent || this.#hasEnded || !this.#isReconciliationEnabled())
      return null;
    // A change would wait behind an uncommitted one, and could be outdated when its turn comes.
    return view.configurationIndex <= this.#parts.raft.commitIndex() ? view : null;
  }

  /** Each change takes time, so the next one is confirmed against a new view. */
  async #reconcile(): Promise<void> {
    let view = this.#viewForChange();
    if (view === null) return;
    for (const [step, change] of this.#planVotingChanges(view).entries()) {
      if (step > 0) await this.#update();
      view = this.#viewForChange();
      if (view === null) return;
      const next = step > 0 ? this.#planVotingChanges(view)[0] : change;
      if (next?.kind !== change.kind || !isSameServer(next.server, change.server)) return;
      await this.#applyChange(next, view.configurationIndex);
    }
  }

  #planVotingChanges({ config, state }: View): VotingChange[] {
    const wanted = this.#parts.promoter.calculatePromotionsAndDemotions(config, state);
    requireSync('promoter.calculatePromotionsAndDemotions', wanted);
    return planVotingChanges(config, state, wanted);
  }

  async #applyChange({ kind, server }: VotingChange, prevIndex: number): Promise<void> {
    const { raft, logger } = this.#parts;
    const { id, address, name = '' } = server.server;
    const { signal } = this.#ending;
    const fields = { id, address, name };
    if (kind === 'lead') {
      logger.info(fields, 'Transferring leadership to new server');
      await raft.leadershipTransferToServer(id, address);
    } else if (kind === 'promote') {
      logger.info(fields, 'Promoting server');
      await raft.addVoter(id, address, prevIndex, { signal });
    } else {
      logger.info(fields, 'Demoting server');
      await raft.demoteVoter(id, prevIndex, { signal });
    }
  }

  /** The first plan limits the round; each later removal is confirmed against a new view. */
  async #remove(): Promise<void> {
    const { app, promoter } = this.#parts;
    const plan = ({ config, state }: View) => planRemovals(config, state, promoter);
    let view = this.#viewForChange();
    if (view === null) return;
    for (const [step, planned] of plan(view).entries()) {
      if (step > 0) await this.#update();
      view = this.#viewForChange();
      if (view === null) return;
      const dead = step > 0 ? plan(view).find((one) => isSameServer(one, planned)) : planned;
      if (dead === undefined) continue;
      if (hasLeft(dead)) await this.#removeFromRaft(dead, view.configurationIndex);
      else await app.removeFailedServer(dead.server);
    }
  }

  async #removeFromRaft({ server }: ServerState, prevIndex: number): Promise<void> {
    const { raft, logger } = this.#parts;
    await raft.removeServer(server.id, prevIndex, { signal: this.#ending.signal });
    logger.info({ id: server.id }, 'removed server');
  }
}

function isSameServer(a: ServerState, b: ServerState): boolean {
  return a.server.id === b.server.id;
}

/** Options for {@link fetchStats}. */
interface FetchOptions {
  readonly app: ApplicationIntegration;
  readonly clock: Clock;
  readonly limitMs: number;
  /** Cancels the wait; must not be aborted yet. */
  readonly signal: AbortSignal;
}

/**
 * Fetches stats from all servers concurrently. Returns those received before the timeout, even if
 * the application ignores the abort signal.
 */
async function fetchStats(
  servers: readonly AutopilotServer[],
  { app, clock, limitMs, signal }: FetchOptions,
): Promise<Map<ServerID, ServerStats>> {
  const results = new Map<ServerID, ServerStats>();
  const request = new AbortController();
  const fetchOne = async (server: AutopilotServer): Promise<void> => {
    try {
      const stats = await app.fetchServerStats(server, request.signal);
      if (!request.signal.aborted) results.set(server.id, stats);
    } catch {
      // The server's previous stats are used instead.
    }
  };
  const stopWaiting = onAbort(signal, () => request.abort());
  await Promise.race([Promise.all(servers.map(fetchOne)), sleep(clock, limitMs, request.signal)]);
  stopWaiting();
  request.abort();
  return results;
}
