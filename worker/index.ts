/**
 * Moves the work of a state machine to a worker thread, so that it does not delay heartbeats.
 *
 * {@link newWorkerFSM} runs the whole FSM in a thread, as hashicorp/raft runs it on a goroutine.
 * {@link withSnapshotWorker} keeps an in-memory FSM on the main thread, and only builds its
 * snapshots in a thread. See `docs/guides/worker-threads.md` for how to choose.
 *
 * @packageDocumentation
 */

export type { SnapshotWorkerOptions, WorkerFSMOptions, WorkerThreadOptions } from './arguments.ts';
export { withSnapshotWorker } from './with-snapshot-worker.ts';
export {
  type CallableMethods,
  newWorkerFSM,
  type WorkerFSM,
} from './worker-fsm.ts';
