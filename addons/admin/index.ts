/**
 * The admin API and monitoring for a Raft node created with `newRaft`.
 *
 * Call {@link serveAdmin} to let the `quorate` CLI inspect, manage and back up the node over its
 * Raft port, to export health gauges, and to log leader changes and unreachable followers. Replicas
 * include all of this already.
 *
 * @packageDocumentation
 */

export { serveAdmin } from './serve-admin.ts';
