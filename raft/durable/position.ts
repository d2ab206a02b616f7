import { utf8 } from '../../internal/bytes.ts';
import { crc32 } from '../../internal/checksum/crc32.ts';
import type { Position } from '../ports/durable-fsm.ts';
import type { Log } from '../ports/log.ts';
import type { SnapshotIdentity } from '../ports/snapshot.ts';

const NO_BYTES = new Uint8Array();

/**
 * The position after an entry. Another cluster has the same indexes and terms, so it also has the
 * time of the entry and a checksum of its data.
 *
 * @param machine the name of the state machine: the others of its replica have the same log
 */
export function positionAfter({ index, term, appendedAt, data }: Log, machine: string): Position {
  return `${index} ${term} ${appendedAt.getTime()} ${checksumOf(machine, data ?? NO_BYTES)}`;
}

/** The position after a snapshot. Its ID has the time at which this server stored it. */
export function positionOfSnapshot(snapshot: SnapshotIdentity, machine: string): Position {
  return `${snapshot.index} ${snapshot.term} snapshot ${checksumOf(machine, utf8(snapshot.id))}`;
}

/** The last entry that a position includes; 0 for none. */
export function indexOf(position: Position | null): number {
  return Number.parseInt(position ?? '', 10) || 0;
}

function checksumOf(machine: string, bytes: Uint8Array): number {
  return crc32(bytes, 0, bytes.length, crc32(utf8(machine)));
}
