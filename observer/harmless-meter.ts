import { type Counter, type Meter, type Recorder, silentMeter } from '../raft/ports/metrics.ts';

type Instrument = Partial<Counter & Recorder>;

function harmless(make: () => Instrument): Counter & Recorder {
  let instrument: Instrument = {};
  try {
    instrument = make();
  } catch {}
  return {
    add(value, labels) {
      try {
        instrument.add?.(value, labels);
      } catch {}
    },
    record(value, labels) {
      try {
        instrument.record?.(value, labels);
      } catch {}
    },
  };
}

/**
 * Wraps a meter so that its errors are ignored. Values are recorded during writes and replies: an
 * error there would stop the node, or end the process as an unhandled rejection.
 */
export function harmlessMeter(meter: Meter): Meter {
  if (meter === silentMeter) return meter;
  return {
    createCounter: (name, options) => harmless(() => meter.createCounter(name, options)),
    createGauge: (name, options) => harmless(() => meter.createGauge(name, options)),
    createHistogram: (name, options) => harmless(() => meter.createHistogram(name, options)),
  };
}
