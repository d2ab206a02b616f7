import type { Config, NodeStatus, ObservationData, Raft, ServerID } from '../../../index.ts';
import { invalidArgument } from '../../../internal/checks.ts';
import type { Logger } from '../../../internal/log/logger.ts';
import { RateLimitedLogger } from '../../../internal/log/rate-limit.ts';
import { humanizeDuration } from '../../../internal/text.ts';
import type { Clock, TimerHandle } from '../../../internal/time/clock.ts';
import type { Meter } from '../../../observer/index.ts';
import { isLateBoundMeter, openTelemetryMeter } from '../../../observer/internal.ts';
import { clockOf } from '../../../raft/internal.ts';
import type { Progress } from '../diagnosis/health-check.ts';
import { isDisklessWorker, withoutDisklessWorkers } from '../diskless-workers.ts';
import { EMPTY_STATUS } from '../empty-status.ts';
import { type ChangeLimits, ChangeLogger } from './change-logger.ts';
import { type Reading, registerGauges, type Source } from './gauges.ts';
import { QuietLogger } from './quiet-logger.ts';
import { Trends } from './trends.ts';

const POLL_INTERVAL_MS = 250;
/** A timer delay this long indicates a stall that can cost a leader its lease. */
const BLOCKED_MS = 500;
/** The start of the warning about a blocked event loop. */
const EVENT_LOOP_BLOCKED = 'the event loop was blocked';
const BLOCKED_LINES_PER_MINUTE = 5;

const watched = new WeakSet<Raft>();

/** A separate function, so that the returned closure does not retain the node. */
function constant(reading: Reading): () => Reading {
  return () => reading;
}

/**
 * Monitors a node from the outside with a single polling timer, logging state changes and feeding
 * the gauges.
 */
export class NodeMonitor {
  readonly #id: ServerID;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #waiting: () => NodeStatus;
  readonly #blockedLog: RateLimitedLogger;
  readonly #meter: Meter;
  readonly #limits: ChangeLimits;
  readonly #source: Source = { read: () => this.#read() };
  readonly #trends = new Trends();
  #registeredMeter: Meter | null = null;
  #changes: ChangeLogger | null = null;
  #node: Raft | null = null;
  #timer: TimerHandle | null = null;
  /** How much of the delay since the last poll the node has already blamed on its FSM. */
  #fsmBlockedMs = 0;

  /**
   * @param log receives state-change messages; must not throw
   * @param waiting returns the status until there is a node
   */
  constructor(config: Config, log: Logger, waiting = () => EMPTY_STATUS) {
    const { heartbeatTimeout, electionTimeout, electionTimeoutMax } = config;
    const roundMs = Math.max(2 * heartbeatTimeout, electionTimeoutMax ?? 2 * electionTimeout);
    this.#id = config.localID;
    this.#clock = clockOf(config);
    this.#log = log;
    this.#waiting = waiting;
    this.#blockedLog = new RateLimitedLogger(log, BLOCKED_LINES_PER_MINUTE);
    this.#meter = config.meter ?? openTelemetryMeter();
    this.#limits = { silenceMs: 2 * heartbeatTimeout, leaderlessMs: 1.5 * roundMs };
  }

  /** Watches a node until it stops, and filters its log. Throws if it is watched already. */
  watch(node: Raft): void {
    if (watched.has(node)) {
      const text =
        'the admin API is already set up for this node, by serveAdmin(), by its replica, or by ' +
        'serveCluster(), which takes the place of serveAdmin()';
      throw invalidArgument(text);
    }
    watched.add(node);
    const clock = this.#clock;
    const changes = new ChangeLogger(this.#log, this.#limits, clock.monotonicMs());
    this.#changes = changes;
    this.#node = node;
    const onFsmBlocked = (blockedMs: number): void => {
      this.#fsmBlockedMs += blockedMs;
    };
    node.access.filterLog((logger) => new QuietLogger(logger, clock, changes, onFsmBlocked));
    node.access.onUserRestore((hasReplaced) => hasReplaced && changes.restored());
    // Bound label cardinality: meters retain labels, and each diskless worker has a new ID.
    node.access.labelPeers((id) => (isDisklessWorker({ id }) ? 'workers' : id));
    node.registerObserver({ observe: ({ data }) => void this.#observe(changes, data) });
    changes.setLeader(node.status().leader, clock.monotonicMs());
    this.start();
    void node.stopped.then(() => this.stop());
  }

  /** Returns the node's commit, replication and disk trends. */
  progress(): Progress {
    return this.#read().progress;
  }

  /** Starts polling and registers the gauges, even if there is no node yet. */
  start(): void {
    if (this.#timer === null) this.#poll();
  }

  /** Stops polling. The gauges keep their last values but drop their reference to the node. */
  stop(): void {
    this.#timer?.cancel();
    const last = this.#read();
    const status = { ...last.status, role: 'Shutdown', leader: '', followers: [] };
    const progress = { ...last.progress, commitWaitMs: 0 };
    this.#source.read = constant({ ...last, status, progress });
  }

  #read(): Reading {
    const leaderChanges = this.#changes?.leaderChanges ?? 0;
    const status = withoutDisklessWorkers(this.#node?.status() ?? this.#waiting());
    const progress = this.#trends.progress(status, this.#clock.monotonicMs());
    return { status, progress, leaderChanges, silenceMs: this.#limits.silenceMs };
  }

  #observe(changes: ChangeLogger, data: ObservationData): void {
    if (data.kind === 'LeaderObservation') {
      changes.setLeader(data.leaderID || data.leaderAddr, this.#clock.monotonicMs());
    }
  }

  #poll(lateMs = 0): void {
    const nowMs = this.#clock.monotonicMs();
    this.#timer = this.#clock.setTimer(POLL_INTERVAL_MS, () =>
      this.#poll(this.#clock.monotonicMs() - nowMs - POLL_INTERVAL_MS),
    );
    const meter = isLateBoundMeter(this.#meter) ? this.#meter.installed() : this.#meter;
    if (meter !== this.#registeredMeter) registerGauges(meter, this.#id, this.#source);
    this.#registeredMeter = meter;
    const unreportedMs = lateMs - this.#fsmBlockedMs;
    this.#fsmBlockedMs = 0;
    if (lateMs >= BLOCKED_MS) {
      // Skip this poll: peer responses are still unread, so every peer would appear to be down.
      const text = `${EVENT_LOOP_BLOCKED} for at least ${humanizeDuration(lateMs)}`;
      if (unreportedMs >= BLOCKED_MS) this.#blockedLog.write('warn', 'blocked', nowMs, {}, text);
      return;
    }
    const status = this.#node && withoutDisklessWorkers(this.#node.status());
    if (status === null || status.role === 'Shutdown') return;
    this.#changes?.check(status, nowMs);
    this.#trends.sample(status, nowMs);
  }
}
