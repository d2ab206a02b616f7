/**
 * Builds the snapshots of an in-memory FSM in a worker thread, so that encoding a large state does
 * not block the event loop. See {@link withSnapshotWorker}, which `quorate/worker` also exports.
 *
 * @packageDocumentation
 */

export type { SnapshotWorkerOptions } from './arguments.ts';
export { withSnapshotWorker } from './with-snapshot-worker.ts';
