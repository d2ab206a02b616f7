import { RingBuffer } from '../../../internal/ring-buffer.ts';
import { clockOf, loggerOf } from '../../config.ts';
import type { ServerID } from '../../configuration.ts';
import type { MetricName, MetricSink, MetricSpecs } from '../../ports/metrics.ts';
import type { NodeDependencies } from '../shared/node-dependencies.ts';
import { Delays } from './delays.ts';
import { ProposalLog, type ProposalTimes } from './proposal-log.ts';
import { SATURATION_INTERVAL_MS, Saturation } from './saturation.ts';

/** The metrics of the node itself; the transport and the stores record their own. */
export type NodeMetric = Exclude<MetricName, `raft.net.${string}` | `raft.boltdb.${string}`>;

/** A node metric measured in milliseconds. */
export type NodeTimer = {
  [N in NodeMetric]: MetricSpecs[N] extends { unit: 'ms'; kind: 'histogram' } ? N : never;
}[NodeMetric];

const SILENT_SINK: MetricSink = { isRecording: false, record() {} };

/** Entries that a leader appended in one batch. */
export interface Dispatched extends ProposalTimes {
  firstIndex: number;
  lastIndex: number;
  storedMs: number;
  committedMs: number;
}

/** Collects a node's metrics and forwards them to its sink. */
export class Telemetry {
  /** The current time, to measure durations. */
  readonly nowMs: () => number;
  readonly delays: Delays;
  /** See `NodeAccess.labelPeers`. */
  labelOf = (peer: ServerID): string => peer;
  readonly #sink: MetricSink;
  readonly #proposals: ProposalLog | undefined;
  #mainSaturation: Saturation | null = null;
  #fsmSaturation: Saturation | null = null;
  /** Batches that are not committed yet. */
  readonly #dispatched = new RingBuffer<Dispatched>();
  /** Proposals that the FSM has not applied yet. */
  readonly #committed = new RingBuffer<Dispatched>();

  constructor(sink: MetricSink, nowMs: () => number, proposals?: ProposalLog) {
    this.#sink = sink;
    this.nowMs = nowMs;
    this.delays = new Delays(nowMs);
    this.#proposals = proposals;
  }

  /** Null while metrics are not being recorded. */
  get mainThreadSaturation(): Saturation | null {
    this.#mainSaturation = this.#saturation('raft.thread.main.saturation', this.#mainSaturation);
    return this.#mainSaturation;
  }

  /** Null while metrics are not being recorded. */
  get fsmThreadSaturation(): Saturation | null {
    this.#fsmSaturation = this.#saturation('raft.thread.fsm.saturation', this.#fsmSaturation);
    return this.#fsmSaturation;
  }

  /** Records one value, or adds it to a counter. */
  record(name: NodeMetric, value: number, peer?: ServerID): void {
    this.#sink.record(name, value, peer && this.labelOf(peer));
  }

  /** Records the time since `startMs`. Reads the clock only if the value is recorded. */
  measureSince(name: NodeTimer, startMs: number, peer?: ServerID): void {
    if (this.#sink.isRecording) this.record(name, this.nowMs() - startMs, peer);
  }

  /** Records that the leader appended a batch; see {@link ProposalTimes}. */
  dispatched(
    firstIndex: number,
    lastIndex: number,
    appendedMs: number,
    proposedMs = Number.POSITIVE_INFINITY,
  ): Dispatched {
    this.record('raft.leader.dispatchNumLogs', lastIndex - firstIndex + 1);
    const storedMs = Number.POSITIVE_INFINITY;
    const batch = { firstIndex, lastIndex, proposedMs, appendedMs, storedMs, committedMs: 0 };
    this.#dispatched.push(batch);
    return batch;
  }

  /** Records that a batch is durable on the leader. */
  stored(batch: Dispatched): void {
    batch.storedMs = this.nowMs();
    this.record('raft.leader.dispatchLog', batch.storedMs - batch.appendedMs);
  }

  /** Stops tracking entries above `after`, whose outcome this leader can no longer determine. */
  forgetDispatched(after: number): void {
    this.delays.commitMs.clear();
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
   * Records the commit latency of the entries up to `upTo` that this leader appended, and returns
   * their count.
   */
  committed(upTo: number, nowMs: number): number {
    const { isRecording } = this.#sink;
    this.delays.committed(upTo, nowMs);
    let count = 0;
    for (let batch = this.#dispatched.at(0); batch !== undefined; batch = this.#dispatched.at(0)) {
      const last = Math.min(batch.lastIndex, upTo);
      for (let index = batch.firstIndex; index <= last; index += 1) {
        if (isRecording) this.record('raft.commitTime', nowMs - batch.appendedMs);
        count += 1;
      }
      if (last < batch.lastIndex) {
        batch.firstIndex = Math.max(batch.firstIndex, last + 1);
        break;
      }
      this.#dispatched.shift();
      batch.committedMs = nowMs;
      this.delays.commitMs.add(nowMs - batch.appendedMs);
      if (batch.proposedMs <= nowMs) this.#committed.push(batch);
    }
    return count;
  }

  /**
   * Records the time taken to enqueue committed entries for the FSM. `own` is how many of them this
   * leader appended.
   */
  enqueuedForFsm(own: number, startMs: number): void {
    if (own === 0) {
      this.measureSince('raft.rpc.appendEntries.processLogs', startMs);
      return;
    }
    this.measureSince('raft.fsm.enqueue', startMs);
    this.record('raft.commitNumLogs', own);
  }

  /** Records the time that the FSM took to apply one command. */
  appliedCommand(durationMs: number): void {
    this.record('raft.fsm.apply', durationMs);
    this.delays.applyMs.add(durationMs);
  }

  /** Records an `applyBatch` call that received `applied` of the `read` entries. */
  appliedBatch(applied: number, read: number, durationMs: number): void {
    this.record('raft.fsm.applyBatch', durationMs);
    this.record('raft.fsm.applyBatchNum', read);
    this.delays.applyMs.add(durationMs / applied, applied);
  }

  /** Records that the FSM has applied `index`. Called for each entry. */
  applied(index: number): void {
    this.delays.finished(index);
    const batch = this.#committed.at(0);
    if (batch === undefined || batch.lastIndex > index) return;
    this.#committed.shift();
    this.#proposals?.logApplied(batch, this.nowMs());
  }

  #saturation(name: NodeMetric, known: Saturation | null): Saturation | null {
    if (!this.#sink.isRecording) return null;
    if (known !== null) return known;
    return new Saturation(SATURATION_INTERVAL_MS, this.nowMs, (share) => this.record(name, share));
  }
}

/** Creates the telemetry of a node. */
export function startTelemetry({
  config,
  logs,
  stable,
  trans,
  newMetricSink,
}: NodeDependencies): Telemetry {
  const { meter, noLegacyTelemetry } = config;
  const sink = newMetricSink?.({ meter, noLegacyTelemetry, parts: [logs, stable, trans] });
  const clock = clockOf(config);
  const proposals = new ProposalLog(loggerOf(config), config.slowApplyThreshold);
  return new Telemetry(sink ?? SILENT_SINK, () => clock.monotonicMs(), proposals);
}

/** Returns no-op telemetry, for components used without a node. */
export function silentTelemetry(): Telemetry {
  return new Telemetry(SILENT_SINK, () => 0);
}
