import type { Log } from '../../../index.ts';
import { type StateItem, stateItemOf } from '../../../raft/internal.ts';
import type { Position } from '../../../typed.ts';
import { ClusterClock } from '../time/cluster-clock.ts';

/** A command's log entry, as passed to a built-in state machine. */
export interface BuiltInLog extends Log {
  /** True if the caller is on another replica, so the response is unused here. */
  readonly isRemote?: boolean;
}

/**
 * Base class of the maps and the lock table, whose contents can expire. Built-in machines never
 * mutate commands or entries, and retain neither their bytes nor the responses. The replica
 * therefore skips its defensive copies, each of which would allocate a buffer.
 */
export abstract class BuiltInMachine {
  /** Replaced with the replica's clock before the first command. */
  time = new ClusterClock();
  /** True while any item has an expiry time. Otherwise the leader writes no ticks. */
  abstract readonly hasDeadlines: boolean;

  /** An upper bound on the snapshot size; `null` if unknown without reading the items. */
  get maxSnapshotBytes(): number | null {
    return null;
  }

  /** Returns false if nothing expired between `fromMs` and now, which saves a transaction. */
  hasExpiredItems(_fromMs: number): boolean {
    return true;
  }

  /**
   * Removes expired items after the tick in `log` has advanced the clock from `fromMs`.
   *
   * @param position for a durable machine, which stores it in the same transaction
   * @returns true if listeners of "updated" have to read the data again
   */
  abstract expire(fromMs: number, log: Log, position?: Position): boolean;

  /** Splits a snapshot item into the units that `quorate compare` compares. */
  stateItemsOf(name: string, item: unknown): Iterable<StateItem> {
    return [stateItemOf(name, item)];
  }
}
