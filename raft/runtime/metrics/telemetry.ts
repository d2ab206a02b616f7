import { RingBuffer } from '../../../internal/ring-buffer.ts';
import { clockOf, loggerOf } from '../../config.ts';
import type { ServerID } from '../../configuration.ts';
import type { Note } from '../../core/effect.ts';
import {
  type Counter,
  type Instruments,
  instrumentsOf,
  isLateMeter,
  legacyInstrument,
  METRICS,
  type Meter,
  type MetricLabels,
  type MetricName,
  type MetricSpecs,
  type Recorder,
  silentMeter,
  supportsMeter,
  type WithMeter,
} from '../../ports/metrics.ts';
import type { Parts } from '../parts.ts';
import { harmlessMeter } from './harmless-meter.ts';
import { ProposalLog, type ProposalTimes } from './proposal-log.ts';
import { SATURATION_INTERVAL_MS, Saturation } from './saturation.ts';

/** The metrics of the node itself; the transport and the stores record their own. */
export type NodeMetric = Exclude<MetricName, `raft.net.${string}` | `raft.boltdb.${string}`>;

/** A metric of a node that is measured in milliseconds and has no label. */
export type NodeTimer = {
  [N in NodeMetric]: MetricSpecs[N] extends { unit: 'ms'; kind: 'histogram'; label?: never }
    ? N
    : never;
}[NodeMetric];

function isNodeMetric(name: string): name is NodeMetric {
  return name in METRICS && !name.startsWith('raft.net.') && !name.startsWith('raft.boltdb.');
}

const NAMES = Object.keys(METRICS).filter(isNodeMetric);

/** Metrics of the requests to one peer. The label is created once. */
class PeerTelemetry {
  readonly #labels: MetricLabels;
  readonly #instruments: Instruments<NodeMetric>;
  readonly #legacy: {
    readonly rpc: Recorder;
    readonly logs: Counter;
    readonly heartbeat: Recorder;
    readonly installSnapshot: Recorder;
  } | null;

  constructor(instruments: Instruments<NodeMetric>, legacyMeter: Meter | null, id: ServerID) {
    this.#labels = Object.freeze({ peer_id: id });
    this.#instruments = instruments;
    this.#legacy =
      legacyMeter === null
        ? null
        : {
            rpc: legacyInstrument(legacyMeter, 'raft.replication.appendEntries.rpc', id),
            logs: legacyInstrument(legacyMeter, 'raft.replication.appendEntries.logs', id),
            heartbeat: legacyInstrument(legacyMeter, 'raft.replication.heartbeat', id),
            installSnapshot: legacyInstrument(legacyMeter, 'raft.replication.installSnapshot', id),
          };
  }

  /** The peer answered an AppendEntries. Go: `appendStats`. */
  appended(durationMs: number, entries: number): void {
    this.#instruments['raft.replication.appendEntries.rpc'].record(durationMs, this.#labels);
    this.#instruments['raft.replication.appendEntries.logs'].add(entries, this.#labels);
    this.#legacy?.rpc.record(durationMs);
    this.#legacy?.logs.add(entries);
  }

  heartbeat(durationMs: number): void {
    this.#instruments['raft.replication.heartbeat'].record(durationMs, this.#labels);
    this.#legacy?.heartbeat.record(durationMs);
  }

  snapshotInstalled(durationMs: number): void {
    this.#instruments['raft.replication.installSnapshot'].record(durationMs, this.#labels);
    this.#legacy?.installSnapshot.record(durationMs);
  }
}

/** Metrics must not stop the node: see `harmlessMeter`. */
function ignoringErrors(work: () => void): void {
  try {
    work();
  } catch {}
}

/** Entries that a leader appended in one batch. */
export interface Dispatched extends ProposalTimes {
  firstIndex: number;
  lastIndex: number;
  storedMs: number;
  committedMs: number;
}

/** Where a node records its metrics. */
export interface TelemetryOptions {
  readonly meter: Meter;
  /** Other parts that use the meter. */
  readonly parts?: readonly WithMeter[];
  /** True to omit the metric names that contain a peer's id. */
  readonly noLegacy: boolean;
  readonly nowMs: () => number;
  readonly proposals?: ProposalLog;
}

/**
 * Records the metrics of a node. Creates every instrument once and every label once per peer. If no
 * meter is installed, it does not even read the clock.
 */
export class Telemetry {
  instruments = instrumentsOf(silentMeter, NAMES);
  /** The current time, to measure durations. */
  readonly nowMs: () => number;
  /** Null if no meter is installed. */
  mainThreadSaturation: Saturation | null = null;
  fsmThreadSaturation: Saturation | null = null;
  readonly #options: TelemetryOptions;
  #meter: Meter | null = null;
  #legacyMeter: Meter | null = null;
  readonly #peers = new Map<ServerID, PeerTelemetry>();
  readonly #proposals: ProposalLog | undefined;
  readonly #dispatched = new RingBuffer<Dispatched>();
  /** Proposals that the FSM has not applied yet. */
  readonly #committed = new RingBuffer<Dispatched>();

  constructor(options: TelemetryOptions) {
    this.#options = options;
    this.nowMs = options.nowMs;
    this.#proposals = options.proposals;
    this.findMeter();
  }

  /** Uses the meter that is installed now. */
  findMeter(): void {
    ignoringErrors(() => this.#findMeter());
  }

  #findMeter(): void {
    const { meter: given, noLegacy, parts = [] } = this.#options;
    const found = isLateMeter(given) ? given.installed() : given;
    if (found === this.#meter) return;
    this.#meter = found;
    const meter = harmlessMeter(found);
    this.instruments = instrumentsOf(meter, NAMES);
    this.#legacyMeter = noLegacy ? null : meter;
    this.#peers.clear();
    const isSilent = found === silentMeter;
    this.mainThreadSaturation = isSilent ? null : this.#saturation('raft.thread.main.saturation');
    this.fsmThreadSaturation = isSilent ? null : this.#saturation('raft.thread.fsm.saturation');
    for (const part of parts) ignoringErrors(() => part.useMeter(meter));
  }

  /** Records a value from the core. */
  note({ metric, value }: Note): void {
    const instrument: Counter | Recorder = this.instruments[metric];
    if ('add' in instrument && METRICS[metric].kind === 'counter') instrument.add(value);
    else if ('record' in instrument) instrument.record(value);
  }

  /** The metrics of the requests to this peer; undefined if no meter is installed. */
  peer(id: ServerID): PeerTelemetry | undefined {
    if (this.#meter === silentMeter) return undefined;
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      peer = new PeerTelemetry(this.instruments, this.#legacyMeter, id);
      this.#peers.set(id, peer);
    }
    return peer;
  }

  /** Records the time since `startMs`. */
  took(name: NodeTimer, startMs: number): void {
    if (this.#meter !== silentMeter) this.instruments[name].record(this.nowMs() - startMs);
  }

  /** A leader appended these entries; see {@link ProposalTimes}. */
  dispatched(
    firstIndex: number,
    lastIndex: number,
    appendedMs: number,
    proposedMs = Number.POSITIVE_INFINITY,
  ): Dispatched {
    this.instruments['raft.leader.dispatchNumLogs'].record(lastIndex - firstIndex + 1);
    const storedMs = Number.POSITIVE_INFINITY;
    const batch = { firstIndex, lastIndex, proposedMs, appendedMs, storedMs, committedMs: 0 };
    this.#dispatched.push(batch);
    return batch;
  }

  /** The entries are on the leader's disk. */
  stored(batch: Dispatched): void {
    batch.storedMs = this.nowMs();
    this.instruments['raft.leader.dispatchLog'].record(batch.storedMs - batch.appendedMs);
  }

  /** This leadership cannot tell whether the entries above `after` will be committed. */
  forgetDispatched(after: number): void {
    for (;;) {
      const batch = this.#dispatched.pop();
      if (batch === undefined) return;
      if (batch.firstIndex > after) continue;
      batch.lastIndex = Math.min(batch.lastIndex, after);
      this.#dispatched.push(batch);
      return;
    }
  }

  /**
   * Everything up to `upTo` is committed. Records how long that took, for the entries that this
   * leader appended, and returns their number.
   */
  committed(upTo: number, nowMs: number): number {
    const { 'raft.commitTime': commitTime } = this.instruments;
    let count = 0;
    for (let batch = this.#dispatched.at(0); batch !== undefined; batch = this.#dispatched.at(0)) {
      const last = Math.min(batch.lastIndex, upTo);
      for (let index = batch.firstIndex; index <= last; index += 1) {
        commitTime.record(nowMs - batch.appendedMs);
        count += 1;
      }
      if (last < batch.lastIndex) {
        batch.firstIndex = Math.max(batch.firstIndex, last + 1);
        break;
      }
      this.#dispatched.shift();
      batch.committedMs = nowMs;
      if (batch.proposedMs <= nowMs) this.#committed.push(batch);
    }
    return count;
  }

  /**
   * Committed entries were enqueued for the FSM, which took the time since `startMs`; `own` of them
   * were appended by this leader.
   */
  enqueuedForFsm(own: number, startMs: number): void {
    if (own === 0) {
      this.took('raft.rpc.appendEntries.processLogs', startMs);
      return;
    }
    this.took('raft.fsm.enqueue', startMs);
    this.instruments['raft.commitNumLogs'].record(own);
  }

  /** The FSM has applied everything up to `index`. Called for each entry. */
  applied(index: number): void {
    const batch = this.#committed.at(0);
    if (batch === undefined || batch.lastIndex > index) return;
    this.#committed.shift();
    this.#proposals?.answered(batch, this.nowMs());
  }

  #saturation(name: 'raft.thread.main.saturation' | 'raft.thread.fsm.saturation'): Saturation {
    const { [name]: instrument } = this.instruments;
    const report = (share: number): void => instrument.record(share);
    return new Saturation(SATURATION_INTERVAL_MS, this.nowMs, report);
  }
}

/** Creates the telemetry of a node, and passes its meter to the parts that record metrics. */
export function startTelemetry({ config, logs, stable, trans }: Parts): Telemetry {
  const { meter = silentMeter, noLegacyTelemetry: noLegacy } = config;
  const parts = [...new Set<unknown>([logs, stable, trans])].filter(supportsMeter);
  const clock = clockOf(config);
  const nowMs = (): number => clock.monotonicMs();
  const proposals = new ProposalLog(loggerOf(config), config.slowApplyThreshold);
  return new Telemetry({ meter, parts, noLegacy, nowMs, proposals });
}

/** Telemetry that records nothing, for parts that are used without a node. */
export function silentTelemetry(): Telemetry {
  return new Telemetry({ meter: silentMeter, noLegacy: true, nowMs: () => 0 });
}
