import type { Mutant } from '../mutant.ts';

/** Mutants in how snapshots are taken, stored and installed. */
export const snapshotMutants: readonly Mutant[] = [
  {
    name: 'conflicting-log-kept',
    // Breaks invariant 8: install snapshots atomically
    title: 'a log that conflicts with an installed snapshot is retained',
    file: 'raft/core/receive/install-snapshot.ts',
    find: 'keepsSuffix = node.terms.termAt(index) === term',
    replace: 'keepsSuffix = node.terms.lastIndex >= index',
    search: 'raft',
    test: 'raft/core/receive/install-snapshot.test.ts',
  },
  {
    name: 'restore-without-quorum',
    // Breaks invariant 10: never overwrite committed entries
    title: 'a leader restores a backup without asking a majority first',
    file: 'raft/runtime/snapshot/user-restore.ts',
    find: 'await this.#verifyLeader(requestID);',
    replace: '',
    search: 'raft',
    test: 'raft/test/snapshot/user-restore.test.ts',
  },
  {
    name: 'restore-stored-unconfirmed',
    // Breaks invariant 10: never overwrite committed entries
    title: 'a deposed leader stores the backup that its FSM has restored',
    file: 'raft/runtime/snapshot/replace-state.ts',
    find: '  await confirm?.();',
    replace: '',
    search: 'raft',
    test: 'raft/test/snapshot/blocking-restore.test.ts',
  },
  {
    name: 'restore-not-announced',
    title: 'heartbeats do not announce a restore',
    file: 'raft/core/replication/heartbeat.ts',
    find: 'term, leader, restoring }',
    replace: 'term, leader }',
    search: 'raft',
    test: 'raft/test/snapshot/blocking-restore.test.ts',
  },
  {
    name: 'restore-without-lease-grace',
    title: 'a leader steps down while its followers load the backup',
    file: 'raft/core/election/lease.ts',
    find: 'if (graceMs > 0)',
    replace: 'if (false)',
    search: 'raft',
    test: 'raft/test/snapshot/blocking-restore.test.ts',
  },
  {
    name: 'restore-flag-never-expires',
    title: 'a follower waits forever for a leader that announced a restore',
    file: 'raft/core/election/follower.ts',
    find: ' && silentMs < node.config.restoreGraceMs',
    replace: '',
    search: 'raft',
    test: 'raft/core/snapshot/slow-restore.test.ts',
  },
  {
    name: 'restore-flag-outlives-leader',
    title: 'the restore flag survives a change of leader',
    file: 'raft/core/election/role.ts',
    find: 'node.isLeaderRestoring = false;',
    replace: '',
    search: 'raft',
    test: 'raft/core/snapshot/slow-restore.test.ts',
  },
  {
    name: 'restore-flag-without-pre-vote',
    title: 'a follower without pre-vote honors the restore flag',
    file: 'raft/core/election/follower.ts',
    find: 'node.config.preVote && heartbeat',
    replace: 'heartbeat',
    search: 'raft',
    test: 'raft/core/snapshot/slow-restore.test.ts',
  },
  {
    name: 'compaction-beyond-snapshot',
    // Breaks invariant 12: compact the log in small batches
    title: 'entries are deleted that no snapshot covers',
    file: 'raft/core/snapshot/compaction.ts',
    find: 'Math.min(covered, lastDurable,',
    replace: 'Math.min(lastDurable,',
    search: 'raft',
    test: 'raft/core/snapshot/compaction.test.ts',
  },
  {
    name: 'write-reaches-open-snapshot',
    // Breaks invariant 15: snapshot exactly the state at one index
    title: 'overwriting a value twice corrupts an open snapshot',
    file: 'snapshot/cow-map.ts',
    find: 'if (!shard.has(cell)) shard.set(',
    replace: 'shard.set(',
    search: 'raft',
    test: 'snapshot/cow-map.test.ts',
  },
  {
    name: 'snapshot-name-not-synced',
    // Breaks invariant 17: sync a snapshot before compacting the log
    title: 'the log is compacted before the name of the snapshot is durable',
    file: 'snapshot/file/file-snapshot-sink.ts',
    find: 'fileSystem.syncDirectory(parentDirectory),',
    replace: 'Promise.resolve(),',
    search: 'raft',
    test: 'snapshot/file/file-snapshot-sink.test.ts',
  },
  {
    name: 'late-snapshot-replaces-newer',
    // Breaks invariant 20: keep the newer snapshot
    title: 'a slow local snapshot replaces a newer one that was installed',
    file: 'raft/core/snapshot/compaction.ts',
    find: 'index < node.snapshotIndex || ',
    replace: '',
    search: 'raft',
    test: 'raft/core/snapshot/compaction.test.ts',
  },
  {
    name: 'snapshot-with-latest-members',
    title: "a snapshot is sent with the leader's newest configuration, not its own",
    file: 'raft/runtime/snapshot/snapshot-sender.ts',
    find: 'encodeConfiguration(meta.configuration)',
    replace: 'encodeConfiguration(node.configurations.latest)',
    search: 'raft',
    test: 'raft/runtime/snapshot/snapshot-sender.test.ts',
  },
];
