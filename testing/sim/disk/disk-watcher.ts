import type { DiskWrite } from './disk-image.ts';

/** The events that a disk reports to its observers. `name` is the disk's. */
export interface DiskWatcher {
  /** A process asked for a write; nothing of it has happened yet. */
  writeIssued(name: string, write: DiskWrite): void;
  /** A complete snapshot was renamed into place; its name is not durable yet. */
  snapshotAppeared(name: string): void;
  /** A write is about to be durable. */
  writeSynced(name: string, write: DiskWrite): void;
  /** A process learns that its write failed. */
  writeFailed(name: string): void;
  /** A store has not given back what it had stored. */
  violated?(invariant: string, message: string): void;
}
