import type { SnapshotMeta } from '../../raft/ports/snapshot.ts';

/** What a backup says of itself. */
export interface BackupInfo {
  /** Its `size` is that of the state. */
  readonly meta: Omit<SnapshotMeta, 'peers' | 'configuration' | 'configurationIndex'>;
  /** The name of the cluster; '' if it has none. */
  readonly cluster: string;
  /** It has all that was written before this time. */
  readonly time: Date;
  /** True if no leader has confirmed that: it may lack earlier writes, too. */
  readonly isStale?: boolean;
}

/** A backup that is being written or read. */
export interface Backup extends BackupInfo {
  /** Can be read once. If the backup is damaged, it rejects, at the latest in place of its end. */
  readonly state: AsyncIterable<Uint8Array>;
}
