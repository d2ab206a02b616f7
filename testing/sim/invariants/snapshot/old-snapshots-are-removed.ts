import type { Invariant } from '../../checker/invariant-checker.ts';
import { SimDirectory, type SimEntry, SimFile } from '../../disk/file-tree.ts';

/** Beside those that are kept, one may be new, and another one may be coming from the leader. */
const MAX_MORE = 2;
/** So many snapshots in a row have added to the others. */
const MAX_GROWTH = 3;

interface Kept {
  readonly count: number;
  readonly faults: number;
  /** How often the number has grown in a row, although no file has failed. */
  readonly growth: number;
}

/** A node cannot restore such a snapshot, so it keeps another one in its place. */
function hasDamagedMetadata(snapshot: SimEntry): boolean {
  const meta = snapshot instanceof SimDirectory ? snapshot.visible.get('meta.json') : undefined;
  return meta instanceof SimFile && meta.isRotten;
}

/** A node keeps only its newest snapshots, also after it has once failed to remove an old one. */
export const oldSnapshotsAreRemoved: Invariant = {
  name: 'old-snapshots-are-removed',
  source: 'hashicorp/raft v1.7.3, FileSnapshotStore ("retain controls how many snapshots")',
  watch(_facts, violated) {
    const kept = new Map<string, Kept>();
    return {
      started: ({ id }) => void kept.delete(id),
      snapshotAppeared({ id, disk, profile }) {
        const snapshots = disk.files.find('data/snapshots');
        const all = snapshots instanceof SimDirectory ? [...snapshots.visible] : [];
        const count = all.filter(
          ([name, snapshot]) => !name.endsWith('.tmp') && !hasDamagedMetadata(snapshot),
        ).length;
        const faults = disk.fileFaults.count;
        const before = kept.get(id);
        const hasGrown = before !== undefined && before.faults === faults && count > before.count;
        const growth = hasGrown ? before.growth + 1 : 0;
        kept.set(id, { count, faults, growth });
        if (growth < MAX_GROWTH || count <= profile.retainedSnapshots + MAX_MORE) return;
        violated(`${id} has ${count} snapshots, and is to keep ${profile.retainedSnapshots}`);
      },
    };
  },
};
