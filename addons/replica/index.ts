/**
 * The high-level API for running a replicated service. {@link startReplica} sets up a Raft node
 * with its storage and transport, and manages its membership. Every replica holds a full
 * copy of the state and accepts writes, which it forwards to the leader.
 *
 * Provide your own state machine, or use {@link replicatedMap} or {@link durableMap}. Replicas also
 * offer linearizable reads, distributed locks and backups. No Go equivalent.
 *
 * @example
 * ```ts
 * import { mkdtemp } from 'node:fs/promises';
 * import { startReplica } from 'quorate/replica';
 *
 * let total = 0;
 * const replica = await startReplica({
 *   cluster: 'total',
 *   id: 'a',
 *   peers: { a: '127.0.0.1:7402' },
 *   data: await mkdtemp('demo-'),
 *   machine: {
 *     apply: (amount: number) => (total += amount),
 *     snapshot: () => [total],
 *     async restore(items: AsyncIterable<number>) {
 *       for await (const item of items) total = item;
 *     },
 *   },
 * });
 * await replica.init(); // for this temporary data only: never at a server's startup
 * console.log(await replica.apply(42));
 * await replica.close();
 * ```
 * ```text
 * 42
 * ```
 *
 * @experimental
 * @packageDocumentation
 */

export { type RestoreOptions, restoreReplica } from './backup/restore-replica.ts';
export type { StateMachine } from './commands/state-machine.ts';
export type {
  AppliedCommand,
  ReplicaEvents,
  ReplicaListener,
  ReplicaListeners,
} from './events/listeners.ts';
export type { SnapshotStream } from './events/snapshot-stream.ts';
export type { Job } from './locks/jobs.ts';
export type { LockMode } from './locks/lock-command.ts';
export type { LockInfo, LockManager, LockManagerSnapshot } from './locks/lock-manager.ts';
export type {
  LeaseOptions,
  LockOptions,
  LockRequestOptions,
  OnceOptions,
} from './locks/lock-options.ts';
export type { Lock, ReleasableLock } from './locks/lock-runner.ts';
export { durableMap } from './map/disk/durable-map.ts';
export type {
  MapCheck,
  MapCommand,
  MapTransaction,
  MapWrite,
  TransactionResult,
} from './map/map-command.ts';
export type { MapKey } from './map/map-key.ts';
export {
  type ListOptions,
  type Machine,
  type MapEntry,
  type ReplicatedMap,
  replicatedMap,
} from './map/replicated-map.ts';
export type { MapChange, WatchOptions } from './map/watch.ts';
export type { DiscoverOptions } from './membership/discovery.ts';
export type { AllReplicaOptions, ReplicaOptions, ReplicaStore } from './options.ts';
export type {
  Applier,
  ApplyOptions,
  CommandOf,
  Replica,
  ReplicaStatus,
  ResponseOf,
} from './replica.ts';
export { needsReset } from './reset/needs-reset.ts';
export { type ResetOptions, type ResetReport, resetReplica } from './reset/reset-replica.ts';
export { startReplica } from './start-in-node.ts';
