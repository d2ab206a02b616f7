import { createNoopMeter, type MeterProvider, metrics } from '@opentelemetry/api';
import { type LateMeter, type Meter, silentMeter } from '../raft/ports/metrics.ts';

/** The instrumentation scope. */
const SCOPE = 'quorate';

/** What OpenTelemetry's API returns without an SDK. */
const NO_SDK = createNoopMeter();

/**
 * The meter of the OpenTelemetry SDK that the application has installed; without one, it does
 * nothing. A node uses this meter unless its config has another, and looks for an SDK that is
 * installed later about once a second. Beyond Go, which writes to the global sink of go-metrics.
 */
export function openTelemetryMeter(): Meter {
  let provider: MeterProvider | null = null;
  let current = silentMeter;
  const installed = (): Meter => {
    const found = metrics.getMeterProvider();
    if (found === provider) return current;
    const meter = found.getMeter(SCOPE);
    provider = found;
    current = meter === NO_SDK ? silentMeter : meter;
    return current;
  };
  const late: LateMeter = {
    installed,
    createCounter: (name, options) => installed().createCounter(name, options),
    createGauge: (name, options) => installed().createGauge(name, options),
    createHistogram: (name, options) => installed().createHistogram(name, options),
  };
  return late;
}
