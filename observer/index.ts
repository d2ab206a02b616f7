/**
 * Watching a node: observers that receive what it does, and the logger that writes hclog's lines.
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
export { isLoggerLike, named } from '../internal/log/logger.ts';
export { type LoggerOptions, type LogOutput, newLogger } from './logger.ts';
export { newObserver, Observer } from './observer.ts';
export { openTelemetryMeter } from './open-telemetry.ts';
