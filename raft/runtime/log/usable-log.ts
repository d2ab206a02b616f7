import type { Logger } from '../../../internal/log/logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { TermIndex } from '../../core/shared/term-index.ts';
import type { SnapshotIdentity } from '../../ports/snapshot.ts';
import {
  NEEDED_SNAPSHOT,
  readRecord,
  type SnapshotEnd,
  type StableStore,
} from '../../ports/stable.ts';

/** Entries that a server once stored, but cannot apply without a corrupt or missing snapshot. */
export interface DataLoss {
  /** Describes what is corrupt or missing. */
  readonly reason: string;
  /** The last index that the usable snapshot and log reach; 0 if nothing is left. */
  readonly keptIndex: number;
  /** The first entry that may be lost. */
  readonly firstIndex: number;
  /** The highest index and the highest term that the server is known to have stored. */
  readonly last: SnapshotEnd;
}

/** The result of checking a stored log against the snapshots. */
export interface UsableLog {
  /** The stored log if it continues the snapshot, otherwise an empty log. */
  readonly terms: TermIndex;
  readonly loss: DataLoss | null;
}

const NO_SNAPSHOT: SnapshotEnd = { index: 0, term: 0 };

/** Orders snapshots by term, then index. The result is positive if `one` is newer. */
export function compareSnapshots(one: SnapshotEnd, other: SnapshotEnd): number {
  return one.term - other.term || one.index - other.index;
}

/**
 * True if the log belongs to the snapshot's history. A crash between storing a snapshot and deleting
 * the log that it replaces leaves a stale log, which startup must delete (invariant 8: install
 * snapshots atomically).
 */
function isSameHistory(terms: TermIndex, snapshot: SnapshotEnd): boolean {
  const { firstIndex, lastIndex } = terms;
  if (lastIndex === 0) return true;
  // Terms never decrease in a log, so these entries follow a restore that the snapshot superseded.
  if (terms.lastTerm < snapshot.term) return false;
  if (snapshot.index === 0 || firstIndex > snapshot.index) return true;
  if (lastIndex < snapshot.index) return false;
  const term = terms.termAt(snapshot.index);
  // A user restore in hashicorp/raft leaves a gap at the snapshot's index.
  if (term === undefined) return lastIndex > snapshot.index;
  return term === snapshot.term;
}

/** Describes the entries that `used` and `terms` lack, or returns null if there are none. */
function describeMissing(
  used: SnapshotEnd,
  terms: TermIndex,
  skipped: readonly SnapshotIdentity[],
  needed: SnapshotEnd,
): string | null {
  const isInLog = ({ index, term }: SnapshotEnd) => terms.termAt(index) === term;
  if (terms.firstIndex > used.index + 1) {
    const found =
      used.index === 0
        ? 'there is no readable snapshot'
        : `the newest readable snapshot ends at ${used.index}`;
    const missing = `entries ${used.index + 1} to ${terms.firstIndex - 1} are missing`;
    return `the log starts at ${terms.firstIndex}, but ${found}: ${missing}`;
  }
  const unreadable = skipped.find((snapshot) => !isInLog(snapshot));
  if (unreadable !== undefined) {
    const other =
      used.index === 0
        ? 'no other snapshot is usable'
        : `the previous snapshot ends at ${used.index}`;
    return (
      `snapshot ${unreadable.id} cannot be read, ${other}, and the log does not have entry ` +
      `${unreadable.index} of term ${unreadable.term}`
    );
  }
  if (compareSnapshots(used, needed) >= 0 || isInLog(needed)) return null;
  const found = used.index === 0 ? 'no snapshot found' : `the newest ends at ${used.index}`;
  return `the snapshot at index ${needed.index}, term ${needed.term} is missing (${found})`;
}

/**
 * Decides which part of a stored log is usable, and whether the snapshot and that part contain
 * everything that the server has stored. Startup, recovery and `getConfiguration` all rely on this
 * check. It writes nothing.
 *
 * @param snapshot the newest readable snapshot
 * @param skipped the newer snapshots, which are unreadable
 */
export async function findUsableLog(
  stable: StableStore,
  stored: TermIndex,
  snapshot: SnapshotEnd | null,
  skipped: readonly SnapshotIdentity[],
): Promise<UsableLog> {
  const used = snapshot ?? NO_SNAPSHOT;
  const needed = await readRecord(stable, NEEDED_SNAPSHOT);
  const current = isSameHistory(stored, used) ? stored : new TermIndex();
  const reason = describeMissing(used, current, skipped, needed);
  if (reason === null) return { terms: current, loss: null };
  // Entries that follow a gap cannot be applied.
  const terms = current.firstIndex > used.index + 1 ? new TermIndex() : current;
  const ends = [used, needed, ...skipped, { index: stored.lastIndex, term: stored.lastTerm }];
  const last = {
    index: Math.max(...ends.map(({ index }) => index)),
    term: Math.max(...ends.map(({ term }) => term)),
  };
  const keptIndex = Math.max(used.index, terms.lastIndex);
  // The loss starts after the last usable entry. However, usable entries that reach the index of
  // the lost snapshot had been replaced by it, so the loss then starts earlier.
  const sharedIndex = [keptIndex, used.index].find((index) => index < last.index) ?? 0;
  return { terms, loss: { reason, keptIndex, firstIndex: sharedIndex + 1, last } };
}

/** The error for a loss that the operator has not accepted. */
export function dataLossError(
  { reason }: Pick<DataLoss, 'reason'>,
  remedy = 'restore the snapshot files, or replace this server',
): RaftError {
  return new RaftError('ERR_STATE_CORRUPT', `${reason}: ${remedy}`);
}

/** Logs the range of entries that a recovery discards. */
export function logDataLoss(logger: Logger, { reason, firstIndex, last }: DataLoss): void {
  const fields = { 'first-index': firstIndex, 'last-index': last.index, reason };
  logger.warn(fields, 'data loss was accepted, recovering without these entries');
}
