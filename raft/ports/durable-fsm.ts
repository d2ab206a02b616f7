import { hasMethod } from '../../internal/type-guards.ts';
import type { FSMSnapshot } from './fsm.ts';
import type { Log, MaybePromise } from './log.ts';

/**
 * An opaque token that records which commands a database has applied. The node generates it; the
 * state machine stores it and returns it unchanged. It is ASCII and under 100 characters. No Go
 * equivalent.
 *
 * @experimental
 */
export type Position = string;

/**
 * The methods shared by byte-level and typed durable state machines. No Go equivalent.
 *
 * @experimental
 */
export interface DurableStorage {
  /** Returns the last stored position, or `null` for a new database. Called before each batch. */
  position(): MaybePromise<Position | null>;
  /**
   * Flushes all completed transactions and swaps to disk, so the node can compact their log
   * entries. `applyBatch` and `stage` may run concurrently. A failure stops the node.
   */
  sync(): MaybePromise<void>;
  /**
   * Replaces the live database with the one built by `stage`, and stores `position` in it. No
   * snapshot is open and no other method runs during the call. A failure stops the node. After a
   * failure or crash, the node calls `stage` and `swap` again on restart.
   */
  swap(position: Position): MaybePromise<void>;
}

/**
 * A state machine that keeps its state in an on-disk database. Pass it to `newRaft` instead of an
 * `FSM`. On restart, it is not restored, and commands it has applied are not replayed. Instead of
 * regular snapshots, the node writes checkpoints, which hold only the database's position. See
 * `docs/guides/durable-state-machines.md`, and test your implementation with `durableMachineConformance`. No Go
 * equivalent.
 *
 * @experimental
 */
export interface DurableFSM extends DurableStorage {
  /**
   * Applies commands and stores `position` in one transaction, and returns one result per command.
   * It need not fsync, but after a power loss the database must recover to a transaction boundary.
   * The rules of `FSM.apply` also hold here. On failure it must roll back, and the node stops.
   *
   * @param logs at least one entry, all of them commands
   */
  applyBatch(logs: readonly Log[], position: Position): MaybePromise<readonly unknown[]>;
  /**
   * Opens a read transaction to snapshot the state for a follower or a backup. Commands applied
   * while the snapshot is being written must not appear in it. Several snapshots may be open at
   * once. Two snapshots of the same state must be byte-identical, because the node measures the
   * size of one and sends the other.
   */
  snapshot(): MaybePromise<FSMSnapshot>;
  /**
   * Builds a new database from a snapshot, alongside the live one, and discards any previously
   * staged database. Commands may be applied concurrently. On failure, the node rejects the
   * snapshot. It stops instead if its disk is full, or if it has already stored the snapshot
   * because the sink is not a `ReadableSnapshotSink`.
   */
  stage(reader: AsyncIterable<Uint8Array>): MaybePromise<void>;
  /** Validates a command before it is appended. See `CheckingFSM.checkCommand`. */
  checkCommand?(data: Uint8Array | null): void;
}

/** The methods that a durable state machine must have. */
export const DURABLE_METHODS = ['position', 'applyBatch', 'sync', 'snapshot', 'stage', 'swap'];

/**
 * True if `machine` looks like a durable state machine, even an incomplete one, so validation can
 * report the missing method. An in-memory state machine may have an unrelated `position` or `sync`.
 */
export function isDurableStorage(machine: unknown): machine is DurableStorage {
  const found = ['position', 'sync', 'stage', 'swap'].filter((name) => hasMethod(machine, name));
  return found.length >= (hasMethod(machine, 'restore') ? 2 : 1);
}
