import { catchRejection } from '../../internal/callbacks.ts';
import { describe } from '../../internal/checks.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { hasMethod, isPromiseLike } from '../../internal/type-guards.ts';
import type { Configuration } from '../configuration.ts';
import { type Log, LogType, type MaybePromise } from './log.ts';
import type { RestoreReader, SnapshotSink } from './snapshot.ts';

/**
 * Your application's replicated state machine (§2). Each server has its own instance, and Raft
 * keeps them identical by applying the same committed commands in the same order.
 *
 * `apply` executes a command and must be deterministic. `snapshot` captures the state so the log
 * can be compacted. `restore` loads a snapshot at startup, or when a follower has fallen too far
 * behind. These methods may be async; the node calls them one at a time, in log order.
 *
 * **These methods share a thread with heartbeats**, so one that blocks the event loop can cause an
 * election. Encode a large state in another thread with
 * {@link "quorate/worker"!withSnapshotWorker | withSnapshotWorker}, or run the whole FSM there with
 * {@link "quorate/worker"!newWorkerFSM | newWorkerFSM}.
 *
 * To reject a command, return an error from `apply`, as in Go. Throwing stops this node, and every
 * other node that applies the entry. To work with values instead of bytes, see `typedFSM` in
 * `quorate/typed`. Go: `FSM`.
 */
export interface FSM {
  /**
   * Applies one committed command. The return value, awaited if it is a promise, becomes
   * `ApplyFuture.response()`. It must be deterministic, depending only on the state and the entry
   * (§5.3). Throwing or rejecting stops the node. A quorum has stored the entry, but a leader's own
   * log store may not have it yet.
   *
   * The entry is a copy, which the FSM may keep or modify. It is identical on every server and
   * after a restart: `data` is a plain `Uint8Array` whose bytes are not shared, and `appendedAt` is
   * in UTC. Declare `log` as an `AppliedLog` to use `data` without a null check. Go: `FSM.Apply`.
   */
  apply(log: Log): unknown;
  /**
   * Captures a point-in-time view of the state (§7), and must return quickly. `apply` continues
   * while the snapshot is written, and its changes must not appear in the snapshot; see
   * `newCowMap`.
   * Throwing or rejecting fails only this snapshot. Go: `FSM.Snapshot`.
   */
  snapshot(): MaybePromise<FSMSnapshot>;
  /**
   * Replaces the entire state with the snapshot in `reader`. No other method runs concurrently, but
   * an earlier snapshot may still be persisting.
   *
   * The restore fails if this method throws, rejects, returns an error, swallows a read error, or
   * returns while it is still reading. The abandoned read then never settles.
   * **A failure stops a running node**, because its state is then unknown. On restart, the node
   * restores the latest stored snapshot. To reject a snapshot and keep running, implement
   * {@link FSM.checkRestore}.
   *
   * Each chunk is a plain `Uint8Array`, and chunk boundaries need not match the writes in
   * `persist`. After `shutdown()`, reads reject with `ErrRaftShutdown`.
   *
   * `reader.meta` has the snapshot's index and term. Do not ask the snapshot store for them: unlike
   * in Go, a new snapshot is stored only after this method has succeeded.
   * Go: `FSM.Restore`.
   */
  restore(reader: RestoreReader): MaybePromise<void>;
  /**
   * Validates a snapshot from the leader or from `raft.restore()` before any state changes. Throw
   * or reject if {@link FSM.restore} would fail to read it: the node then rejects the snapshot with
   * `ERR_FSM_RESTORE` and keeps running.
   *
   * Other methods run concurrently, so it must depend only on the bytes and have no side effects.
   * It may return once it has read enough, such as a header. It is not called at startup, or if the
   * store's sinks do not implement `ReadableSnapshotSink`. No Go equivalent.
   */
  checkRestore?(reader: RestoreReader): MaybePromise<void>;
}

/** An FSM that applies multiple entries in one call. Go: `BatchingFSM`. */
export interface BatchingFSM extends FSM {
  /**
   * Applies up to `Config.maxAppendEntries` commands and configurations, in order. Must return
   * exactly one result per entry. Returning any other number, throwing or rejecting stops the node.
   * Each entry is an `AppliedLog`, and may be declared as one. Go: `BatchingFSM.ApplyBatch`.
   */
  applyBatch(logs: readonly Log[]): MaybePromise<readonly unknown[]>;
}

/** An FSM that receives every committed configuration. Go: `ConfigurationStore`. */
export interface ConfigurationStore extends FSM {
  /**
   * Receives a committed configuration, in log order with the commands. As in Go, a
   * {@link BatchingFSM} gets it in `applyBatch` instead. Unlike in Go, the current configuration
   * follows every `raft.restore()` and `recoverCluster`, and the election of a leader that has
   * compacted it away, so it may equal the previous one. Go: `ConfigurationStore.StoreConfiguration`.
   *
   * @param index the configuration's log index, starting at 1
   * @param configuration the membership as of that index
   */
  storeConfiguration(index: number, configuration: Configuration): MaybePromise<void>;
}

/** An FSM that rejects invalid commands before they are appended. No Go equivalent. */
export interface CheckingFSM extends FSM {
  /**
   * Validates a command before the node appends it. Throw if {@link FSM.apply} would fail on it;
   * the caller then gets `ERR_INVALID_COMMAND`. It must be synchronous and depend only on the
   * bytes, because the state may change before the command is applied.
   *
   * @param data the command, as `apply` would get it in `Log.data`
   */
  checkCommand(data: Uint8Array | null): void;
}

/**
 * A point-in-time view of an FSM's state, persisted at most once. Go: `FSMSnapshot`.
 *
 * **These methods share a thread with `apply` and heartbeats**, so a `persist` that blocks the event
 * loop can cause an election. Encode a large state in another thread with
 * {@link "quorate/worker"!withSnapshotWorker | withSnapshotWorker}, or run the whole FSM there with
 * {@link "quorate/worker"!newWorkerFSM | newWorkerFSM}.
 */
export interface FSMSnapshot {
  /**
   * Writes the state to the sink. `apply` can run at each `await`. Closing the sink is optional. The
   * snapshot fails if a write fails, or if this method throws, rejects, returns an error, or
   * cancels the open sink. `sink` is a proxy for the store's sink; after `shutdown()`, its writes
   * reject with `ErrRaftShutdown`.
   *
   * A write after this method has returned fails the snapshot if it is not yet stored, and every
   * later one, unless it is empty. `NodeStatus.snapshotFailure` reports it, and the file store stops
   * using a snapshot that it has already stored. To catch such a write, the node waits one second if
   * the method leaves the sink open and has written nothing, or has not awaited a write.
   *
   * If the sink is left open, the node keeps the log behind the first snapshot of a run. For one
   * second after that `persist`, or a third of `Config.snapshotInterval` if that is less, it stores
   * no snapshot, except the first one if that was requested and does not replace a file store's only
   * snapshot. Closing the sink avoids all this.
   *
   * A returned promise is awaited, and any value but an error is ignored, so
   * `persist: (sink) => sink.write(bytes)` is enough. Go: `FSMSnapshot.Persist`.
   */
  // The second signature accepts any result, while a caller still sees `MaybePromise<void>`. Both
  // are methods, so that an implementation may name a more specific sink.
  persist: (
    | {
        /** Writes the state. */
        persist(sink: SnapshotSink): MaybePromise<void>;
      }
    | {
        /** Writes the state, and returns a value that the node ignores. */
        persist(sink: SnapshotSink): void;
      }
  )['persist'];
  /**
   * Called exactly once when the snapshot is no longer needed, whether it was written or not. A
   * returned promise is awaited. Go: `FSMSnapshot.Release`.
   */
  release(): MaybePromise<void>;
}

/** True when `fsm` applies batches. */
export function isBatchingFSM(fsm: FSM): fsm is BatchingFSM {
  return hasMethod(fsm, 'applyBatch');
}

/** True when `fsm` checks commands before they are proposed. */
export function isCheckingFSM(fsm: FSM): fsm is CheckingFSM {
  // This runs for each command, and V8 cannot cache the lookup in `hasMethod`.
  return typeof (fsm as Partial<CheckingFSM>).checkCommand === 'function';
}

/** True when `fsm` receives configurations. */
export function isConfigurationStore(fsm: FSM): fsm is ConfigurationStore {
  return hasMethod(fsm, 'storeConfiguration');
}

/** False if `fsm` receives only commands. */
export function receivesConfigurations(fsm: FSM): boolean {
  return isBatchingFSM(fsm) || isConfigurationStore(fsm);
}

/** Throws `ERR_INVALID_FSM_RESULT` unless `applyBatch` returned one result for each entry. */
export function checkResponses(
  logs: readonly Log[],
  results: unknown,
): asserts results is readonly unknown[] {
  // With an async `apply` in `logs.map()`, entries would be applied concurrently, in any order.
  if (Array.isArray(results) && results.some(isPromiseLike)) {
    for (const result of results) catchRejection(result);
    const text =
      'applyBatch() must return results, not promises: await each entry before applying the next';
    throw new RaftError('ERR_INVALID_FSM_RESULT', text);
  }
  const count = Array.isArray(results) ? results.length : describe(results);
  if (count === logs.length) return;
  const text = `invalid number of responses: expected ${logs.length}, got ${count}`;
  const reason = logs.some(({ type }) => type === LogType.LogConfiguration)
    ? ': applyBatch() also gets entries of type LogConfiguration, and must return a result for each'
    : '';
  throw new RaftError('ERR_INVALID_FSM_RESULT', text + reason);
}

/** Validates the result of `FSM.snapshot()`, or throws `ERR_INVALID_FSM_RESULT`. */
export function checkSnapshot(snapshot: unknown): FSMSnapshot {
  const { persist, release }: Partial<FSMSnapshot> = Object(snapshot);
  if (typeof persist === 'function' && typeof release === 'function')
    return snapshot as FSMSnapshot;
  const text = 'FSM.snapshot() must return an object with persist() and release(), got';
  throw new RaftError('ERR_INVALID_FSM_RESULT', `${text} ${describe(snapshot)}`);
}
