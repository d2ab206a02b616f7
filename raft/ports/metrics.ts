import { hasMethod } from '../../internal/type-guards.ts';

/** The labels attached to a measurement, such as the peer ID. */
export type MetricLabels = Readonly<Record<string, string>>;

/** A monotonic counter, compatible with OpenTelemetry's. */
export interface Counter {
  /** Adds `value`, which must not be negative. */
  add(value: number, labels?: MetricLabels): void;
}

/** Records single values: a gauge keeps the last one, a histogram their distribution. */
export interface Recorder {
  /** Records one value. */
  record(value: number, labels?: MetricLabels): void;
}

/** Options for creating an instrument. */
export interface InstrumentOptions {
  /** A human-readable description of the metric. */
  readonly description?: string;
  /** The unit in OpenTelemetry notation, such as "ms" or a counted noun in braces. */
  readonly unit?: string;
  /** Recommended buckets for a histogram. */
  readonly advice?: {
    /** The buckets' upper bounds, in ascending order. */
    explicitBucketBoundaries?: number[];
  };
}

/**
 * Creates the instruments that a node records metrics with. Any OpenTelemetry meter satisfies this
 * interface. The node only writes to it, so metrics cannot affect consensus.
 */
export interface Meter {
  /** Creates a counter; may return the same one for the same name. */
  createCounter(name: string, options?: InstrumentOptions): Counter;
  /** Creates a gauge. */
  createGauge(name: string, options?: InstrumentOptions): Recorder;
  /** Creates a histogram. */
  createHistogram(name: string, options?: InstrumentOptions): Recorder;
}

/** A store or transport that records its own metrics. The node passes it a meter at startup. */
export interface WithMeter {
  /** Sets the meter for all subsequent measurements. */
  useMeter(meter: Meter): void;
}

/** True when `part` uses the node's meter. */
export function supportsMeter(part: unknown): part is WithMeter {
  return hasMethod(part, 'useMeter');
}

const noopInstrument = Object.freeze({ add() {}, record() {} });

/** A meter that records nothing. */
export const silentMeter: Meter = Object.freeze({
  createCounter: () => noopInstrument,
  createGauge: () => noopInstrument,
  createHistogram: () => noopInstrument,
});

/** The definition of a metric. */
export interface MetricSpec {
  /** The instrument type. Go's timers and samples map to histograms. */
  readonly kind: 'counter' | 'gauge' | 'histogram';
  /** The unit: milliseconds, a ratio from 0 to 1, or the thing being counted. */
  readonly unit: 'ms' | '1' | '{call}' | '{time}' | '{server}' | '{entry}' | '{byte}' | '{page}';
  /** The metric's label, if any. */
  readonly label?: 'peer_id' | 'rpcType';
  /** True if the metric is also emitted as `NAME.PEER_ID`, unless `noLegacyTelemetry` is set. */
  readonly hasLegacyName?: true;
  /** A human-readable description of the metric. */
  readonly description: string;
}

function counter<Unit extends MetricSpec['unit']>(unit: Unit, description: string) {
  return { kind: 'counter', unit, description } as const;
}

function gauge<Unit extends MetricSpec['unit']>(unit: Unit, description: string) {
  return { kind: 'gauge', unit, description } as const;
}

function sample<Unit extends MetricSpec['unit']>(unit: Unit, description: string) {
  return { kind: 'histogram', unit, description } as const;
}

function timer(description: string) {
  return { kind: 'histogram', unit: 'ms', description } as const;
}

function perPeer<S extends MetricSpec>(spec: S) {
  return { ...spec, label: 'peer_id', hasLegacyName: true } as const;
}

function byType<S extends MetricSpec>(spec: S) {
  return { ...spec, label: 'rpcType' } as const;
}

const specs = {
  'raft.apply': counter('{call}', 'calls to apply() and applyLog()'),
  'raft.barrier': counter('{call}', 'calls to barrier()'),
  'raft.verify_leader': counter('{call}', 'calls to verifyLeader()'),
  'raft.restore': counter('{call}', 'calls to restore()'),
  'raft.state.follower': counter('{time}', 'transitions to follower, including at startup'),
  'raft.state.candidate': counter('{time}', 'election attempts started'),
  'raft.state.leader': counter('{time}', 'transitions to leader'),
  'raft.transition.heartbeat_timeout': counter(
    '{time}',
    'times a follower lost contact with the leader',
  ),
  'raft.transition.leader_lease_timeout': counter(
    '{time}',
    'times the leader lost contact with a quorum',
  ),
  'raft.peers': gauge('{server}', 'servers in the configuration, including the leader'),
  'raft.commitTime': timer('time from an entry reaching the leader until it commits'),
  'raft.commitNumLogs': gauge('{entry}', 'entries in the latest commit'),
  'raft.fsm.enqueue': timer('time to queue committed entries for the FSM'),
  'raft.fsm.apply': timer('time to apply one command'),
  'raft.fsm.applyBatch': timer('time to apply one batch to a batching FSM'),
  'raft.fsm.applyBatchNum': sample('{entry}', 'entries per FSM batch'),
  'raft.fsm.store_config': timer('time to store a configuration in the FSM'),
  'raft.fsm.snapshot': timer('time in FSM.snapshot(), excluding persist()'),
  'raft.fsm.restore': timer('time to restore the FSM from a snapshot'),
  'raft.fsm.lastRestoreDuration': gauge('ms', 'duration of the last restore'),
  'raft.leader.dispatchLog': timer('time for the leader to write a batch of entries to disk'),
  'raft.leader.dispatchNumLogs': gauge('{entry}', 'entries in the latest log write on the leader'),
  'raft.leader.lastContact': sample(
    'ms',
    'time since each voter last responded, sampled at lease checks',
  ),
  'raft.leader.oldestLogAge': gauge('ms', 'age of the oldest log entry, sampled every 10 s'),
  'raft.candidate.electSelf': timer('RequestVote round-trip time, including failures'),
  'raft.candidate.preElectSelf': timer('RequestPreVote round-trip time, including failures'),
  'raft.rpc.processHeartbeat': timer('time to handle a heartbeat'),
  'raft.rpc.appendEntries': timer('time to handle an AppendEntries, including heartbeats'),
  'raft.rpc.appendEntries.storeLogs': timer('time for a follower to write new entries to disk'),
  'raft.rpc.appendEntries.processLogs': timer('time for a follower to queue entries for its FSM'),
  'raft.rpc.requestPreVote': timer('time to handle a RequestPreVote'),
  'raft.rpc.requestVote': timer('time to handle a RequestVote'),
  'raft.rpc.installSnapshot': timer('time to receive and restore a snapshot'),
  'raft.restoreUserSnapshot': timer('time from restore() until a quorum has the snapshot'),
  'raft.compactLogs': timer('time to compact the log after a snapshot'),
  'raft.removeOldLogs': timer('time to delete the whole log when a snapshot replaces it'),
  'raft.snapshot.takeSnapshot': timer('total time to take a snapshot'),
  'raft.snapshot.create': timer('time to create a snapshot sink'),
  'raft.snapshot.persist': timer('time to write snapshot data'),
  'raft.replication.appendEntries.rpc': perPeer(timer('AppendEntries round-trip time')),
  'raft.replication.appendEntries.logs': perPeer(counter('{entry}', 'entries sent')),
  'raft.replication.heartbeat': perPeer(timer('heartbeat round-trip time')),
  'raft.replication.installSnapshot': perPeer(timer('InstallSnapshot round-trip time')),
  'raft.net.getRPCType': timer('time a connection waits for its next request, including idle time'),
  'raft.net.rpcDecode': byType(timer('time to decode a request')),
  'raft.net.rpcEnqueue': byType(timer('time to queue a request for the node')),
  'raft.net.rpcRespond': byType(timer('time for the node to respond to a request')),
  'raft.thread.main.saturation': sample('1', 'fraction of time the main loop was busy'),
  'raft.thread.fsm.saturation': sample('1', 'fraction of time the FSM was busy'),
  'raft.boltdb.getLog': timer('time to read one entry from disk'),
  'raft.boltdb.storeLogs': timer('time to write a batch of entries to disk'),
  'raft.boltdb.logSize': sample('{byte}', "size of an entry's data and extensions"),
  'raft.boltdb.logsPerBatch': sample('{entry}', 'entries per log write'),
  'raft.boltdb.logBatchSize': sample('{byte}', "size of a batch's data and extensions"),
  'raft.boltdb.writeCapacity': sample('{entry}', 'entries per second that the disk could store'),
} as const satisfies Readonly<Record<string, MetricSpec>>;

/** The precise type of each metric definition. */
export type MetricSpecs = typeof specs;

/** The name of a metric in {@link METRICS}. */
export type MetricName = keyof MetricSpecs;

/** The definitions of all metrics, keyed by hashicorp's names. See docs/operations/monitoring.md. */
export const METRICS: Readonly<Record<MetricName, MetricSpec>> = specs;

type InstrumentFor<S extends MetricSpec> = S['kind'] extends 'counter' ? Counter : Recorder;

/** Instruments keyed by metric name. */
export type Instruments<Name extends MetricName = MetricName> = {
  readonly [N in Name]: InstrumentFor<MetricSpecs[N]>;
};

const MS_BOUNDARIES = [
  0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000,
];
const RATIO_BOUNDARIES = [0.05, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 0.95];
const COUNT_BOUNDARIES = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 4096, 65_536, 1_048_576];

/**
 * Histogram buckets that can distinguish fast disks; OpenTelemetry's default ones start at 5 ms.
 */
function boundariesOf({ unit }: MetricSpec): number[] {
  if (unit === 'ms') return MS_BOUNDARIES;
  return unit === '1' ? RATIO_BOUNDARIES : COUNT_BOUNDARIES;
}

/** Creates the instrument that `spec` describes. */
export function newInstrument(meter: Meter, name: string, spec: MetricSpec): Counter | Recorder {
  const { kind, unit, description } = spec;
  if (kind === 'counter') return meter.createCounter(name, { unit, description });
  if (kind === 'gauge') return meter.createGauge(name, { unit, description });
  const advice = { explicitBucketBoundaries: boundariesOf(spec) };
  return meter.createHistogram(name, { unit, description, advice });
}

/** Creates an instrument for each of `names`. */
export function instrumentsOf<Name extends MetricName>(
  meter: Meter,
  names: readonly Name[],
): Instruments<Name> {
  const entries = names.map((name) => [name, newInstrument(meter, name, METRICS[name])]);
  return Object.fromEntries(entries) as Instruments<Name>;
}

/** Receives a node's measurements. The implementation in `observer/` writes them to a meter. */
export interface MetricSink {
  /** False while measurements are discarded, so the node can skip them. May change at runtime. */
  readonly isRecording: boolean;
  /** Records one value, labeled with the server ID `peer` if given. Never throws. */
  record(name: MetricName, value: number, peer?: string): void;
}

/** Options for creating a node's {@link MetricSink}. */
export interface MetricSinkOptions {
  readonly meter: Meter | undefined;
  /** True to omit the legacy metrics whose names contain a peer ID. */
  readonly noLegacyTelemetry: boolean;
  /** The stores and the transport, which may record metrics of their own. */
  readonly parts: readonly unknown[];
}
