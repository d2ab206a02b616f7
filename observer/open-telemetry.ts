import { createNoopMeter, type MeterProvider, metrics } from '@opentelemetry/api';
import { type Meter, silentMeter } from '../raft/ports/metrics.ts';
import type { LateMeter } from './late-meter.ts';

/** The instrumentation scope. */
const SCOPE = 'quorate';

/** What OpenTelemetry's API returns without an SDK. */
const NO_SDK = createNoopMeter();

/** The meter of a provider. Silent if the provider throws: metrics must not stop the node. */
function meterOf(provider: MeterProvider): Meter {
  try {
    const meter = provider.getMeter(SCOPE);
    return meter === NO_SDK ? silentMeter : meter;
  } catch {
    return silentMeter;
  }
}

/**
 * The meter of the OpenTelemetry SDK that the application has installed; without one, it does
 * nothing. A node uses this meter unless its config has another, and also finds an SDK that is
 * installed later. Beyond Go, which writes to the global sink of go-metrics.
 */
export function openTelemetryMeter(): Meter {
  let provider: MeterProvider | null = null;
  let current = silentMeter;
  const installed = (): Meter => {
    const found = metrics.getMeterProvider();
    if (found === provider) return current;
    provider = found;
    current = meterOf(found);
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
