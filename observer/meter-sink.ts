import { catchRejection, requireSync } from '../internal/callbacks.ts';
import { setBounded } from '../internal/set-bounded.ts';
import { MAX_SERVERS, type ServerID } from '../raft/configuration.ts';
import {
  type Counter,
  METRICS,
  type Meter,
  type MetricLabels,
  type MetricName,
  type MetricSink,
  type MetricSinkOptions,
  newInstrument,
  type Recorder,
  silentMeter,
  supportsMeter,
} from '../raft/ports/metrics.ts';
import { isLateBoundMeter } from './late-bound-meter.ts';

type Write = (value: number, labels?: MetricLabels) => void;

type Instrument = Partial<Counter & Recorder>;

function nonThrowingInstrument(make: () => Instrument): Counter & Recorder {
  let instrument: Instrument = {};
  try {
    instrument = requireSync('meter', make());
  } catch {}
  return {
    add(value, labels) {
      try {
        catchRejection(instrument.add?.(value, labels));
      } catch {}
    },
    record(value, labels) {
      try {
        catchRejection(instrument.record?.(value, labels));
      } catch {}
    },
  };
}

/**
 * Wraps a meter to ignore its errors. Metrics are recorded on the write and response paths, where
 * an error would stop the node or crash the process with an unhandled rejection.
 */
function nonThrowingMeter(meter: Meter): Meter {
  if (meter === silentMeter) return meter;
  return {
    createCounter: (name, options) =>
      nonThrowingInstrument(() => meter.createCounter(name, options)),
    createGauge: (name, options) => nonThrowingInstrument(() => meter.createGauge(name, options)),
    createHistogram: (name, options) =>
      nonThrowingInstrument(() => meter.createHistogram(name, options)),
  };
}

/** Replaces characters that OpenTelemetry forbids in metric names but a peer ID may contain. */
function sanitizeName(name: string): string {
  return name.replace(/[^A-Za-z0-9_.\-/]/g, '_').slice(0, 255);
}

/** Lazily creates and caches one meter's instruments and label sets. */
class MeterInstruments {
  readonly #meter: Meter;
  readonly #hasLegacyNames: boolean;
  readonly #shared = new Map<MetricName, Write>();
  readonly #peers = new Map<ServerID, { labels: MetricLabels; legacy: Map<MetricName, Write> }>();

  constructor(meter: Meter, hasLegacyNames: boolean) {
    this.#meter = meter;
    this.#hasLegacyNames = hasLegacyNames;
  }

  record(name: MetricName, value: number, id: ServerID | undefined): void {
    const write = this.#shared.get(name) ?? this.#create(this.#shared, name, name);
    if (id === undefined) return write(value);
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      peer = { labels: { peer_id: id }, legacy: new Map() };
      setBounded(this.#peers, id, peer, MAX_SERVERS);
    }
    write(value, peer.labels);
    if (!this.#hasLegacyNames) return;
    (peer.legacy.get(name) ?? this.#create(peer.legacy, name, sanitizeName(`${name}.${id}`)))(
      value,
    );
  }

  #create(cache: Map<MetricName, Write>, name: MetricName, fullName: string): Write {
    const spec = METRICS[name];
    const created: Partial<Counter & Recorder> = newInstrument(this.#meter, fullName, spec);
    const write: Write =
      spec.kind === 'counter'
        ? (value, labels) => created.add?.(value, labels)
        : (value, labels) => created.record?.(value, labels);
    cache.set(name, write);
    return write;
  }
}

/** Writes a node's metrics to its meter, and shares the meter with its stores and transport. */
class MeterSink implements MetricSink {
  readonly #options: MetricSinkOptions;
  readonly #installed: () => Meter;
  #meter: Meter | null = null;
  /** Null while the meter is silent. */
  #instruments: MeterInstruments | null = null;

  constructor(options: MetricSinkOptions) {
    const { meter = silentMeter } = options;
    this.#options = options;
    this.#installed = isLateBoundMeter(meter) ? meter.installed : () => meter;
    this.#refreshMeter();
  }

  /** Polls for a new SDK here rather than in `record`, because this runs only once per batch. */
  get isRecording(): boolean {
    this.#refreshMeter();
    return this.#instruments !== null;
  }

  record(name: MetricName, value: number, peer?: ServerID): void {
    this.#instruments?.record(name, value, peer);
  }

  #refreshMeter(): void {
    const found = this.#installed();
    if (found === this.#meter) return;
    const { noLegacyTelemetry, parts } = this.#options;
    const meter = nonThrowingMeter(found);
    this.#meter = found;
    this.#instruments =
      found === silentMeter ? null : new MeterInstruments(meter, !noLegacyTelemetry);
    for (const part of [...new Set(parts)].filter(supportsMeter)) {
      try {
        catchRejection(part.useMeter(meter));
      } catch {} // Metrics must not stop the node.
    }
  }
}

/** Creates a node's metric sink. */
export function newMeterSink(options: MetricSinkOptions): MetricSink {
  return new MeterSink(options);
}
