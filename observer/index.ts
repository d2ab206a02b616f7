/**
 * Observability for a Raft node: events, metrics and logs.
 *
 * Use {@link newObserver} to receive events such as leader changes and failed heartbeats.
 * {@link METRICS} lists the metrics, which use hashicorp/raft's names and go to OpenTelemetry by
 * default. {@link newLogger} creates a logger that writes the same hclog format as Go nodes.
 *
 * @example
 * ```ts
 * import { newLogger } from 'quorate/observer';
 *
 * const logger = newLogger({ name: 'raft', level: 'DEBUG' });
 * ```
 *
 * @packageDocumentation
 */
export type { WithLogger } from '../internal/log/component-logger.ts';
export {
  type Counter,
  type InstrumentOptions,
  METRICS,
  type Meter,
  type MetricLabels,
  type MetricName,
  type MetricSpec,
  type Recorder,
  silentMeter,
  type WithMeter,
} from '../raft/ports/metrics.ts';
export { type LoggerOptions, newLogger } from './logger.ts';
export { newObserver, Observer } from './observer.ts';
export { openTelemetryMeter } from './open-telemetry.ts';
