import type { Invariant } from '../../checker/invariant-checker.ts';

/**
 * A leader sends only a snapshot that ends within its own log. Its store may have a newer one: a
 * user's restore is renamed before the leader has accepted it, and that restore may still fail.
 */
export const sentSnapshotsAreKnown: Invariant = {
  name: 'sent-snapshots-are-known',
  source: 'Raft paper, §7 (a snapshot replaces entries of the log)',
  watch(_facts, violated) {
    return {
      requestSent({ id, raft }, request) {
        if (request.kind !== 'InstallSnapshotRequest' || raft === null) return;
        const sent = request.lastLogIndex;
        // A restore counts in `lastIndex()` only when the old log is deleted.
        const last = Math.max(raft.lastIndex(), Number(raft.stats()['last_snapshot_index'] ?? 0));
        if (sent > last) violated(`${id} sends a snapshot up to ${sent}, its log ends at ${last}`);
      },
    };
  },
};
