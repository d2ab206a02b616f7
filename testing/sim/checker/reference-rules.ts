import type { Configuration, ServerID } from '../../../raft/configuration.ts';
import type { AppendEntriesRequest, RPCRequest } from '../../../raft/ports/messages.ts';
import type { DiskImage } from '../disk/disk-image.ts';

/**
 * An independent implementation of the Raft rules that the invariants need. A checker that took the
 * quorum size from the code under test could not find a bug in it.
 */

/** The suffrage value of a voter in logs and snapshots. */
const VOTER = 0;

/** Where a log or a snapshot ends. */
export interface LogEnd {
  /** The index of its last entry, 0 for none. */
  readonly index: number;
  /** The term of that entry. */
  readonly term: number;
}

/** Returns whether the server is a member, voting or not. */
export function isMember({ servers }: Configuration, id: ServerID): boolean {
  return servers.some((server) => server.id === id);
}

/** True when the server counts for elections and commits. */
export function isVoter({ servers }: Configuration, id: ServerID): boolean {
  return servers.some((server) => server.id === id && server.suffrage === VOTER);
}

/** Returns the IDs of all voters. */
export function voterIDs({ servers }: Configuration): ServerID[] {
  return servers.filter(({ suffrage }) => suffrage === VOTER).map(({ id }) => id);
}

/** True when more than half of the voters agree. */
export function hasMajority(
  configuration: Configuration,
  agrees: (id: ServerID) => boolean,
): boolean {
  const voters = voterIDs(configuration);
  return voters.filter(agrees).length * 2 > voters.length;
}

/** True when the other voters cannot form a majority without this server. */
export function isInEveryQuorum(configuration: Configuration, id: ServerID): boolean {
  return !hasMajority(configuration, (other) => other !== id);
}

/** The highest number that more than half of the voters reach. */
export function reachedByMajority(
  configuration: Configuration,
  numberOf: (id: ServerID) => number,
): number {
  const numbers = voterIDs(configuration).map(numberOf);
  const reached = numbers.filter(
    (number) => numbers.filter((other) => other >= number).length * 2 > numbers.length,
  );
  return Math.max(...reached);
}

/** Formats the servers canonically, so that equal configurations produce equal strings. */
export function describeServers({ servers }: Configuration): string {
  return servers
    .map(
      ({ id, address, suffrage }) =>
        `${id} at ${address}${suffrage === VOTER ? '' : ' (non-voter)'}`,
    )
    .sort()
    .join(', ');
}

/** True when a log that ends at `one` is at least as up to date as one that ends at `other`. */
export function isUpToDate(one: LogEnd, other: LogEnd): boolean {
  if (one.term !== other.term) return one.term > other.term;
  return one.index >= other.index;
}

/** The end of the newest snapshot. */
export function endOfSnapshot({ snapshots }: DiskImage): LogEnd {
  const { index = 0, term = 0 } = snapshots[0]?.meta ?? {};
  return { index, term };
}

/** Returns the position of a disk's last entry or latest snapshot, whichever is later. */
export function endOf(disk: DiskImage): LogEnd {
  const snapshot = endOfSnapshot(disk);
  const { lastIndex: index } = disk;
  if (snapshot.index >= index) return snapshot;
  return { index, term: disk.entry(index)?.term ?? 0 };
}

/** Returns whether a request ends in its leader's term, and reaches the leader's commit index. */
export function catchesUp(request: RPCRequest): request is AppendEntriesRequest {
  if (request.kind !== 'AppendEntriesRequest') return false;
  const { term, prevLogEntry, prevLogTerm, entries, leaderCommitIndex } = request;
  const last = entries?.at(-1) ?? { index: prevLogEntry, term: prevLogTerm };
  return last.index > 0 && last.term === term && last.index >= leaderCommitIndex;
}

/** Returns whether a request carries no entries, consistency check or commit index. */
export function isHeartbeat(request: RPCRequest): request is AppendEntriesRequest {
  if (request.kind !== 'AppendEntriesRequest' || request.leaderCommitIndex > 0) return false;
  return request.prevLogEntry === 0 && (request.entries?.length ?? 0) === 0;
}
