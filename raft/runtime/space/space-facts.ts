import type { LogSpace, SnapshotSpace } from '../../ports/space.ts';
import type { SpacePolicy } from '../shared/space-policy.ts';

/** What the rules know about a server. */
export interface SpaceFacts {
  readonly policy: SpacePolicy;
  /** `null` if the space is unknown, which leaves only the rules that need no disk. */
  readonly log: LogSpace | null;
  readonly snapshots: SnapshotSpace | null;
  /** Bytes of entries that the measurement does not include. */
  readonly grownBytes: number;
  /** The size of the newest snapshot. */
  readonly snapshotBytes: number;
  /** A size that the last snapshot exceeded when it ran out of space; 0 if it did not. */
  readonly unfitBytes: number;
  /** Bytes of the applied entries after the newest snapshot. */
  readonly appliedBytes: number;
  readonly unappliedBytes: number;
  /**
   * The commands that were applied since the newest snapshot. `routine` ones cannot have deleted
   * data, and `tried` ones were all in a snapshot that failed.
   */
  readonly unsaved: 'none' | 'routine' | 'tried' | 'untried';
  /** True while a snapshot is written, which needs its space now. */
  readonly isWriting: boolean;
  /** True while snapshots keep failing for another reason than space. */
  readonly isFailing: boolean;
  /** True if the log has entries that the newest snapshot makes unnecessary. */
  readonly hasOldEntries: boolean;
  /** `SpacePlan.affordableBytes` at the last compaction; `null` if none has freed anything. */
  readonly affordedBytes: number | null;
  readonly isFull: boolean;
  /** True if the log offers to shrink, and nothing else is making or taking space. */
  readonly mayShrink?: boolean;
}

/** The size of the entries that a compaction keeps on a large disk. */
export function budgetOf({ policy, snapshotBytes }: SpaceFacts): number {
  return Math.max(policy.maxLogBytes, snapshotBytes);
}

/** True while the store is so far below `retain` that each snapshot takes its space for long. */
export function snapshotsPileUp({ snapshots }: SpaceFacts): boolean {
  return snapshots !== null && snapshots.count + 1 < snapshots.retain;
}

/** The log, if its free pages take space that the snapshots could use. */
export function pagedLogOf({ log, snapshots }: Pick<SpaceFacts, 'log' | 'snapshots'>) {
  return log?.keepsFreePages && log.device === snapshots?.device ? log : null;
}

/** Only a pause gets free pages back for the snapshots, so such a log is kept this small. */
export function fileShareOf(facts: SpaceFacts): number {
  return (pagedLogOf(facts)?.totalBytes ?? Number.POSITIVE_INFINITY) / 16;
}
