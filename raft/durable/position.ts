import { crc32 } from '../../internal/checksum/crc32.ts';
import type { Position } from '../ports/durable-fsm.ts';
import type { Log } from '../ports/log.ts';
import type { SnapshotIdentity } from '../ports/snapshot.ts';

/**
 * The position after an entry. Another cluster has the same indexes and terms, so it also has the
 * time of the entry and a checksum of its data.
 */
export function positionAfter({ index, term, appendedAt, data }: Log): Position {
  return `${index} ${term} ${appendedAt.getTime()} ${data === null ? 0 : crc32(data)}`;
}

/** The position after a snapshot. Its ID has the time at which this server stored it. */
export function positionOfSnapshot({ index, term, id }: SnapshotIdentity): Position {
  return `${index} ${term} snapshot ${crc32(new TextEncoder().encode(id))}`;
}

/** The last entry that a position includes; 0 for none. */
export function indexOf(position: Position | null): number {
  return Number.parseInt(position ?? '', 10) || 0;
}
