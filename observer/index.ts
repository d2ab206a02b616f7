/**
 * Watching a node: observers that receive what it does, its metrics, and the logger that writes
 * hclog's lines.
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
export type { WithLogger } from '../internal/log/part-logger.ts';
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
