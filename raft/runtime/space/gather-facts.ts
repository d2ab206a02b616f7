/** Reads the {@link SpaceFacts} from a running node. */
import { ENTRY_OVERHEAD_BYTES } from '../log/entries.ts';
import type { NodeContext } from '../shared/context.ts';
import type { DiskMeter } from './disk-meter.ts';
import type { SnapshotAttempts } from './snapshot-attempts.ts';
import type { SpaceFacts } from './space-facts.ts';
import type { SpaceParts } from './space-parts.ts';

interface FactSources {
  readonly fsm: SpaceParts['fsm'];
  readonly meter: DiskMeter;
  readonly attempts: SnapshotAttempts;
  readonly tasks: Pick<SpaceFacts, 'isWriting' | 'affordedBytes'> & {
    readonly isRunning: boolean;
    readonly mayReap: boolean;
  };
  /** The last applied entry that may have deleted data. */
  readonly changedIndex: number;
  readonly isFull: boolean;
}

export function gatherFacts(context: NodeContext, sources: FactSources): SpaceFacts {
  const { entries, node, durable, lateCalls } = context;
  const { meter, attempts, tasks } = sources;
  const { epoch, fsmIndex } = sources.fsm;
  const { log, snapshots, newest, storedBytes } = meter.latest;
  // Until a new snapshot's size is known, its entries still count.
  const base = newest?.epoch === epoch ? newest : null;
  const baseIndex = base?.index ?? epoch.base?.index ?? 0;
  const dataBytes = base === null ? epoch.replayBytes : epoch.appliedBytes - base.appliedBytes;
  const { firstIndex } = node.terms;
  const hasOld = firstIndex > 0 && firstIndex <= node.snapshotIndex;
  return {
    policy: meter.policy,
    log,
    snapshots: snapshots && (tasks.mayReap ? snapshots : { ...snapshots, replaceableBytes: 0 }),
    grownBytes: entries.size.bytes - storedBytes,
    // Checkpoints are about to replace an installed snapshot.
    snapshotBytes: durable?.needsCheckpoint ? 0 : (newest?.sizeBytes ?? 0),
    unfitBytes: attempts.unfitBytes,
    appliedBytes: dataBytes + ENTRY_OVERHEAD_BYTES * Math.max(0, fsmIndex - baseIndex),
    unappliedBytes: entries.size.after(fsmIndex),
    unsaved: unsavedOf(sources),
    isWriting: tasks.isWriting,
    isFailing: attempts.isFailing,
    hasOldEntries: hasOld && lateCalls.lateWrite === null,
    affordedBytes: tasks.affordedBytes,
    isFull: sources.isFull,
    mayShrink: log?.shrink !== undefined && !tasks.isRunning && !context.shrinker.isPostponed,
  };
}

function unsavedOf({ fsm, attempts, changedIndex }: FactSources): SpaceFacts['unsaved'] {
  const savedIndex = fsm.epoch.base?.index ?? 0;
  if (fsm.lastSeenIndex <= savedIndex) return 'none';
  if (changedIndex <= savedIndex) return 'routine';
  return changedIndex === attempts.triedIndex ? 'tried' : 'untried';
}

/** The last entry from before this process started, whose size is unknown. */
export function lastOldIndexOf({ node, entries }: NodeContext): number {
  return (entries.size.firstIndex || node.terms.lastIndex + 1) - 1;
}
