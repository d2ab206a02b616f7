import { LimitedLogger } from '../../internal/log/limited-logger.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { PartLogger } from '../../internal/log/part-logger.ts';
import { shownDuration } from '../../internal/log/units.ts';
import type { Clock, TimerHandle } from '../../internal/time/clock.ts';
import { isLateMeter } from '../../observer/late-meter.ts';
import { openTelemetryMeter } from '../../observer/open-telemetry.ts';
import { type Config, clockOf } from '../../raft/config.ts';
import type { ServerID } from '../../raft/configuration.ts';
import { EMPTY_STATUS, type NodeStatus } from '../../raft/node-status.ts';
import type { ObservationData, ObservationSink } from '../../raft/observation.ts';
import type { Meter } from '../../raft/ports/metrics.ts';
import { type ChangeLimits, Changes } from './changes.ts';
import { type Reading, type Source, showInGauges } from './gauges.ts';
import { QuietLogger } from './quiet-logger.ts';

const LOOK_MS = 250;
/** A timer that is this late shows a pause that can cost a leader its lease. */
const BLOCKED_MS = 500;
const BLOCKED_LINES_A_MINUTE = 5;
/** The key under which a config carries the signals of a replica to `newRaft`. */
const GIVEN = Symbol('signals');

/** What {@link Signals} need of a node. */
interface WatchedNode {
  status(): NodeStatus;
  registerObserver(observer: ObservationSink): void;
  readonly stopped: Promise<unknown>;
}

/** A function of its own, so that what it returns keeps nothing of the node alive. */
function constant(reading: Reading): () => Reading {
  return () => reading;
}

/**
 * What a server says by itself: a line for each change, and gauges. It stands outside of the node
 * and has the only timer for this, so simulated nodes run without it.
 */
export class Signals {
  readonly #id: ServerID;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #waiting: () => NodeStatus;
  readonly #blockedLog: LimitedLogger;
  readonly #meter: Meter;
  readonly #limits: ChangeLimits;
  readonly #source: Source = { read: () => this.#read() };
  #shownIn: Meter | null = null;
  #changes: Changes | null = null;
  #node: WatchedNode | null = null;
  #timer: TimerHandle | null = null;

  /**
   * @param log gets the lines about changes; it must not throw
   * @param waiting gives the status while there is no node
   */
  constructor(config: Config, log: Logger, waiting = () => EMPTY_STATUS) {
    const { heartbeatTimeout, electionTimeout, electionTimeoutMax } = config;
    const roundMs = Math.max(2 * heartbeatTimeout, electionTimeoutMax ?? 2 * electionTimeout);
    this.#id = config.localID;
    this.#clock = clockOf(config);
    this.#log = log;
    this.#waiting = waiting;
    this.#blockedLog = new LimitedLogger(log, BLOCKED_LINES_A_MINUTE);
    this.#meter = config.meter ?? openTelemetryMeter();
    this.#limits = { silenceMs: 2 * heartbeatTimeout, leaderlessMs: 1.5 * roundMs };
  }

  /** The signals that `config` carries, or new ones. */
  static of(config: Config, logger: Logger): Signals {
    const given: unknown = Reflect.get(config, GIVEN);
    return given instanceof Signals ? given : new Signals(config, new PartLogger('raft', logger));
  }

  /** A copy of `config` that carries these signals. */
  carriedBy(config: Config): Config {
    return Object.assign({ ...config }, { [GIVEN]: this });
  }

  /** Starts a node with a logger that is quieter than `logger`, and watches it until it stops. */
  async watch<Node extends WatchedNode>(
    logger: Logger,
    start: (logger: Logger) => Promise<Node>,
  ): Promise<Node> {
    const clock = this.#clock;
    const changes = new Changes(this.#log, this.#limits, clock.monotonicMs());
    const node = await start(new QuietLogger(new PartLogger('raft', logger), clock, changes));
    this.#changes = changes;
    this.#node = node;
    node.registerObserver({ observe: ({ data }) => void this.#observe(changes, data) });
    changes.leaderIs(node.status().leader, clock.monotonicMs());
    this.start();
    void node.stopped.then(() => this.stop());
    return node;
  }

  /** Shows the gauges, also if there is no node yet. */
  start(): void {
    if (this.#timer === null) this.#look();
  }

  /** Ends the timer. The gauges keep the last values, and no reference to the node. */
  stop(): void {
    this.#timer?.cancel();
    const last = this.#read();
    const status = { ...last.status, role: 'Shutdown', leader: '', followers: [] };
    this.#source.read = constant({ ...last, status });
  }

  #read(): Reading {
    const leaderChanges = this.#changes?.leaderChanges ?? 0;
    const status = this.#node?.status() ?? this.#waiting();
    return { status, leaderChanges, silenceMs: this.#limits.silenceMs };
  }

  #observe(changes: Changes, data: ObservationData): void {
    if (data.kind === 'LeaderObservation') {
      changes.leaderIs(data.leaderID || data.leaderAddr, this.#clock.monotonicMs());
    } else if (data.kind === 'RequestVoteRequest' || data.kind === 'RequestPreVoteRequest') {
      changes.heard(new TextDecoder().decode(data.request.rpcHeader.id ?? undefined));
    }
  }

  #look(lateMs = 0): void {
    const nowMs = this.#clock.monotonicMs();
    this.#timer = this.#clock.setTimer(LOOK_MS, () =>
      this.#look(this.#clock.monotonicMs() - nowMs - LOOK_MS),
    );
    const meter = isLateMeter(this.#meter) ? this.#meter.installed() : this.#meter;
    if (meter !== this.#shownIn) showInGauges(meter, this.#id, this.#source);
    this.#shownIn = meter;
    if (lateMs >= BLOCKED_MS) {
      // The answers of the others are not read yet, so they would all seem to be down.
      const text = `the event loop was blocked for at least ${shownDuration(lateMs)}`;
      this.#blockedLog.write('warn', 'blocked', nowMs, {}, text);
      return;
    }
    const status = this.#node?.status();
    if (status !== undefined && status.role !== 'Shutdown') this.#changes?.look(status, nowMs);
  }
}
