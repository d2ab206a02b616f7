import { utf8 } from '../../internal/bytes.ts';
import { crc32 } from '../../internal/checksum/crc32.ts';
import type { Position } from '../ports/durable-fsm.ts';
import type { Log } from '../ports/log.ts';
import type { SnapshotIdentity } from '../ports/snapshot.ts';

const NO_BYTES = new Uint8Array();

/**
 * Returns the position after an entry. Indexes and terms repeat across clusters, so the position
 * also includes the entry's timestamp and a checksum of its data. A cluster ID would not work,
 * because Go-led clusters have none and a recovery changes it.
 *
 * @param machine the state machine's name, to distinguish machines that share a replica's log
 */
export function positionAfter({ index, term, appendedAt, data }: Log, machine: string): Position {
  return `${index} ${term} ${appendedAt.getTime()} ${checksumOf(machine, data ?? NO_BYTES)}`;
}

/** Returns the position after a snapshot, whose ID includes the time this server stored it. */
export function positionOfSnapshot(snapshot: SnapshotIdentity, machine: string): Position {
  return `${snapshot.index} ${snapshot.term} snapshot ${checksumOf(machine, utf8(snapshot.id))}`;
}

/** Returns the last log index that a position includes, or 0. */
export function indexOf(position: Position | null): number {
  return Number.parseInt(position ?? '', 10) || 0;
}

function checksumOf(machine: string, bytes: Uint8Array): number {
  return crc32(bytes, 0, bytes.length, crc32(utf8(machine)));
}
