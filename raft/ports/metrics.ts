import { hasMethod } from '../../internal/shapes.ts';

/** Labels of a value, such as the peer. */
export type MetricLabels = Readonly<Record<string, string>>;

/** Counts up. OpenTelemetry's counter is one. */
export interface Counter {
  /** Adds `value`, 0 or more. */
  add(value: number, labels?: MetricLabels): void;
}

/** Records single values: a gauge keeps the last one, a histogram their distribution. */
export interface Recorder {
  /** Records one value. */
  record(value: number, labels?: MetricLabels): void;
}

/** Options of an instrument. */
export interface InstrumentOptions {
  /** What it measures, for people. */
  readonly description?: string;
  /** "ms", or a word in braces as OpenTelemetry writes what is counted. */
  readonly unit?: string;
  /** Recommended buckets for a histogram. */
  readonly advice?: {
    /** Their upper ends, ascending. */
    explicitBucketBoundaries?: number[];
  };
}

/**
 * The metrics of a node: an interface that OpenTelemetry's meters have. The node only writes to it,
 * so metrics cannot affect the core.
 */
export interface Meter {
  /** Creates a counter; may return the same one for the same name. */
  createCounter(name: string, options?: InstrumentOptions): Counter;
  /** Creates a gauge. */
  createGauge(name: string, options?: InstrumentOptions): Recorder;
  /** Creates a histogram. */
  createHistogram(name: string, options?: InstrumentOptions): Recorder;
}

/** A part of a node that records its own metrics; the node sets its meter at start. */
export interface WithMeter {
  /** Writes to `meter` from now on. */
  useMeter(meter: Meter): void;
}

/** True when `part` uses the node's meter. */
export function supportsMeter(part: unknown): part is WithMeter {
  return hasMethod(part, 'useMeter');
}

const nowhere = Object.freeze({ add() {}, record() {} });

/** A meter that records nothing. */
export const silentMeter: Meter = Object.freeze({
  createCounter: () => nowhere,
  createGauge: () => nowhere,
  createHistogram: () => nowhere,
});

/** The definition of a metric. */
export interface MetricSpec {
  /** Go's timers and samples are histograms. */
  readonly kind: 'counter' | 'gauge' | 'histogram';
  /** Milliseconds, a share of 1, or what is counted. */
  readonly unit: 'ms' | '1' | '{call}' | '{time}' | '{server}' | '{entry}' | '{byte}' | '{page}';
  /** The label of its values, if any. */
  readonly label?: 'peer_id' | 'rpcType';
  /** Also written as `NAME.PEER`, with the peer's id, unless `noLegacyTelemetry` is set. */
  readonly hasLegacyName?: true;
  /** What it measures, for people. */
  readonly description: string;
}

function counter(unit: MetricSpec['unit'], description: string) {
  return { kind: 'counter', unit, description } as const;
}

function gauge(unit: MetricSpec['unit'], description: string) {
  return { kind: 'gauge', unit, description } as const;
}

function sample(unit: MetricSpec['unit'], description: string) {
  return { kind: 'histogram', unit, description } as const;
}

function timer(description: string) {
  return { kind: 'histogram', unit: 'ms', description } as const;
}

function toPeer<S extends MetricSpec>(spec: S) {
  return { ...spec, label: 'peer_id', hasLegacyName: true } as const;
}

function byType<S extends MetricSpec>(spec: S) {
  return { ...spec, label: 'rpcType' } as const;
}

const specs = {
  'raft.apply': counter('{call}', 'calls of apply and applyLog'),
  'raft.barrier': counter('{call}', 'calls of barrier'),
  'raft.verify_leader': counter('{call}', 'calls of verifyLeader'),
  'raft.restore': counter('{call}', 'calls of restore'),
  'raft.state.follower': counter('{time}', 'the node became a follower, also when it started'),
  'raft.state.candidate': counter(
    '{time}',
    'the node started an election; each further round counts again',
  ),
  'raft.state.leader': counter('{time}', 'the node became the leader'),
  'raft.transition.heartbeat_timeout': counter('{time}', 'a follower lost contact with its leader'),
  'raft.transition.leader_lease_timeout': counter(
    '{time}',
    'a leader lost contact with the majority',
  ),
  'raft.peers': gauge('{server}', 'servers in the configuration, with the leader'),
  'raft.commitTime': timer('from the arrival of an entry at the leader to its commit'),
  'raft.commitNumLogs': gauge('{entry}', 'entries in one commit'),
  'raft.fsm.enqueue': timer('time until the FSM accepted committed entries'),
  'raft.fsm.apply': timer('applying one command'),
  'raft.fsm.applyBatch': timer('applying one batch, if the FSM takes batches'),
  'raft.fsm.applyBatchNum': sample('{entry}', 'entries in such a batch'),
  'raft.fsm.store_config': timer('storing one configuration in the FSM'),
  'raft.fsm.snapshot': timer('the call of snapshot(), without writing it'),
  'raft.fsm.restore': timer('restoring the FSM from a snapshot'),
  'raft.fsm.lastRestoreDuration': gauge('ms', 'duration of the last restore'),
  'raft.leader.dispatchLog': timer('until a batch of entries is on the disk of the leader'),
  'raft.leader.dispatchNumLogs': gauge('{entry}', 'entries in such a batch'),
  'raft.leader.lastContact': sample(
    'ms',
    'how long each voter has been silent when the lease is checked',
  ),
  'raft.leader.oldestLogAge': gauge('ms', 'age of the oldest entry in the log, every 10 s'),
  'raft.candidate.electSelf': timer('one request for a vote, until the answer or the failure'),
  'raft.candidate.preElectSelf': timer(
    'one request for a pre-vote, until the answer or the failure',
  ),
  'raft.rpc.processHeartbeat': timer('answering a heartbeat'),
  'raft.rpc.appendEntries': timer('answering an AppendEntries, with heartbeats'),
  'raft.rpc.appendEntries.storeLogs': timer('writing new entries to the disk of a follower'),
  'raft.rpc.appendEntries.processLogs': timer('time until the FSM of a follower accepted entries'),
  'raft.rpc.requestPreVote': timer('answering a request for a pre-vote'),
  'raft.rpc.requestVote': timer('answering a request for a vote'),
  'raft.rpc.installSnapshot': timer('receiving and restoring a snapshot'),
  'raft.restoreUserSnapshot': timer('a call of restore, until a majority has the snapshot'),
  'raft.compactLogs': timer('deleting the oldest entries after a snapshot'),
  'raft.removeOldLogs': timer('deleting the whole log when a snapshot replaces it'),
  'raft.snapshot.takeSnapshot': timer('taking a snapshot, from start to end'),
  'raft.snapshot.create': timer('creating it in the snapshot store'),
  'raft.snapshot.persist': timer('writing its data'),
  'raft.replication.appendEntries.rpc': toPeer(timer('one AppendEntries, until the answer')),
  'raft.replication.appendEntries.logs': toPeer(counter('{entry}', 'entries sent')),
  'raft.replication.heartbeat': toPeer(timer('one heartbeat, until the answer')),
  'raft.replication.installSnapshot': toPeer(timer('one snapshot, until the answer')),
  'raft.net.getRPCType': timer(
    'waiting for the next request on a connection, also while it is idle',
  ),
  'raft.net.rpcDecode': byType(timer('decoding a request')),
  'raft.net.rpcEnqueue': byType(timer('passing a request to the node')),
  'raft.net.rpcRespond': byType(timer('waiting for the answer of the node')),
  'raft.thread.main.saturation': sample('1', 'share of the time in which the main lane was busy'),
  'raft.thread.fsm.saturation': sample('1', 'share of the time in which the FSM was busy'),
  'raft.boltdb.getLog': timer('reading one entry from disk'),
  'raft.boltdb.storeLogs': timer('writing a batch of entries to disk'),
  'raft.boltdb.logSize': sample('{byte}', 'size of one entry on disk'),
  'raft.boltdb.logsPerBatch': sample('{entry}', 'entries in a batch'),
  'raft.boltdb.logBatchSize': sample('{byte}', 'size of a batch on disk'),
  'raft.boltdb.writeCapacity': sample('{entry}', 'entries per second that the disk could store'),
} as const satisfies Readonly<Record<string, MetricSpec>>;

/** The definitions, with types. */
export type MetricSpecs = typeof specs;

/** A name of {@link METRICS}. */
export type MetricName = keyof MetricSpecs;

/** All metrics, under hashicorp's names. docs/metrics.md lists them. */
export const METRICS: Readonly<Record<MetricName, MetricSpec>> = specs;

type InstrumentFor<S extends MetricSpec> = S['kind'] extends 'counter' ? Counter : Recorder;

/** The instruments of some names. */
export type Instruments<Name extends MetricName = MetricName> = {
  readonly [N in Name]: InstrumentFor<MetricSpecs[N]>;
};

const MS_BOUNDARIES = [
  0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000,
];
const SHARE_BOUNDARIES = [0.05, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 0.95];
const COUNT_BOUNDARIES = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 4096, 65_536, 1_048_576];

/**
 * Histogram buckets that can distinguish fast disks; OpenTelemetry's default ones start at 5 ms.
 */
function boundariesOf({ unit }: MetricSpec): number[] {
  if (unit === 'ms') return MS_BOUNDARIES;
  return unit === '1' ? SHARE_BOUNDARIES : COUNT_BOUNDARIES;
}

/** Creates the instrument that `spec` describes. */
export function newInstrument(meter: Meter, name: string, spec: MetricSpec): Counter | Recorder {
  const { kind, unit, description } = spec;
  if (kind === 'counter') return meter.createCounter(name, { unit, description });
  if (kind === 'gauge') return meter.createGauge(name, { unit, description });
  const advice = { explicitBucketBoundaries: boundariesOf(spec) };
  return meter.createHistogram(name, { unit, description, advice });
}

/** Creates the instruments of `names`. */
export function instrumentsOf<Name extends MetricName>(
  meter: Meter,
  names: readonly Name[],
): Instruments<Name> {
  const made = names.map((name) => [name, newInstrument(meter, name, METRICS[name])]);
  return Object.fromEntries(made) as Instruments<Name>;
}

/** Receives the values of a node. `observer/` has the one that writes them to a meter. */
export interface MetricSink {
  /** False while values are dropped, so that the node need not measure them. May change. */
  readonly isRecording: boolean;
  /** Records one value; `peer` is the id of the server that it is about. Never throws. */
  record(name: MetricName, value: number, peer?: string): void;
}

/** What a node says when it asks for its {@link MetricSink}. */
export interface MetricSinkOptions {
  readonly meter: Meter | undefined;
  /** True to omit the metric names that contain a peer's id. */
  readonly noLegacyTelemetry: boolean;
  /** The stores and the transport, which may record metrics of their own. */
  readonly parts: readonly unknown[];
}
