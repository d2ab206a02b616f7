import { hasMethod } from '../../internal/shapes.ts';
import type { FSMSnapshot } from './fsm.ts';
import type { Log, MaybePromise } from './log.ts';

/**
 * Says which commands a database has. The node makes it; the state machine stores it, and gives it
 * back unchanged. It is ASCII, and shorter than 100 characters. Beyond Go.
 */
export type Position = string;

/** The methods that every durable state machine has, whatever its commands are. Beyond Go. */
export interface DurableStorage {
  /** The position that was stored last; `null` for a new database. Called before each batch. */
  position(): MaybePromise<Position | null>;
  /**
   * Resolves when all transactions and swaps so far are on disk. The node then deletes their
   * entries. `applyBatch` and `stage` may be called meanwhile. If it fails, the node stops.
   */
  sync(): MaybePromise<void>;
  /**
   * Replaces the database by the one that `stage` has built, and stores `position` in it. No
   * snapshot is open, and no other method runs meanwhile. If it fails, the node stops. After a
   * failure or a crash, the next start calls `stage` and `swap` again.
   */
  swap(position: Position): MaybePromise<void>;
}

/**
 * A state machine that keeps its state in a database on disk; give it to `newRaft` in place of an
 * `FSM`. A start neither restores it nor gives it a command again. In place of regular snapshots
 * the node writes checkpoints, which hold only its position. See `docs/state-on-disk.md`, and test
 * it with `durableMachineConformance`. Beyond Go.
 */
export interface DurableFSM extends DurableStorage {
  /**
   * Applies commands and stores `position` in one transaction, and returns one result for each.
   * It need not wait for the disk, but after a power cut the database must be as some transaction
   * left it. The rules of `FSM.apply` hold. If it fails, it must change nothing; the node stops.
   *
   * @param logs at least one entry, all of them commands
   */
  applyBatch(logs: readonly Log[], position: Position): MaybePromise<readonly unknown[]>;
  /**
   * Begins a read transaction, for a follower or a backup. Commands go on while it is written, and
   * must not appear in it. Several may be open at once, and two of the same state must write the
   * same bytes: the node counts one and sends the other.
   */
  snapshot(): MaybePromise<FSMSnapshot>;
  /**
   * Builds a new database from a snapshot, beside the one in use, and deletes what an earlier call
   * has built. Commands may be applied meanwhile. If it fails, the node refuses the snapshot.
   */
  stage(reader: AsyncIterable<Uint8Array>): MaybePromise<void>;
  /** Optional: see `CheckingFSM.checkCommand`. */
  checkCommand?(data: Uint8Array | null): void;
}

/** The methods that a durable state machine must have. */
export const DURABLE_METHODS = ['position', 'applyBatch', 'sync', 'snapshot', 'stage', 'swap'];

/**
 * True for what is meant as a durable state machine, even if it lacks a method: the error then
 * names that method. A state machine in memory may have a `position` or a `sync` of its own.
 */
export function isDurable(machine: unknown): machine is DurableStorage {
  const marks = ['position', 'sync', 'stage', 'swap'].filter((name) => hasMethod(machine, name));
  return marks.length >= (hasMethod(machine, 'restore') ? 2 : 1);
}
