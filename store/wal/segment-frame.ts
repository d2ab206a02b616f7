import { utf8 } from '../../internal/bytes.ts';
import { invalidArgument } from '../../internal/checks.ts';
import { crc32 } from '../../internal/checksum/crc32.ts';
import { isTracked, type Log } from '../../raft/ports/log.ts';
import {
  corrupt,
  decodeRecord,
  entryBytes,
  KEY_BYTES,
  RECORD_HEADER_BYTES,
  recordType,
  setInt64,
  TWO_TO_32,
  writeEntry,
} from '../entry-codec.ts';

/** Disks write a sector atomically. Every frame starts on a sector boundary. */
export const SECTOR_BYTES = 512;
/**
 * The magic number that starts a frame. An entry starts with the upper 32 bits of its index, which
 * are never this large, so a reader can tell the two apart.
 */
export const FRAME_MAGIC = 0xffff_5157;
/**
 * Size of a frame header: magic number, version, checksum of the remaining header fields, payload
 * length, sector number and commit index.
 */
export const FRAME_HEADER_BYTES = 28;
const FRAME_VERSION = 1;
const MAGIC = 0;
const VERSION = 4;
const CHECKSUM = 8;
const LENGTH = 12;
const SECTOR = 16;
const COMMIT = 20;

/**
 * Derives a segment's checksum seed from its name. A recycled file gets a new name, so its old
 * contents fail their checksums.
 */
export function checksumSeed(name: string): number {
  return crc32(utf8(name));
}

/** The start of the sector after the one that contains `offset`. */
export function nextSector(offset: number): number {
  return (Math.floor(offset / SECTOR_BYTES) + 1) * SECTOR_BYTES;
}

/** Returns a frame's size in bytes, including the terminating zero index and sector padding. */
function paddedFrameBytes(entriesBytes: number): number {
  return nextSector(FRAME_HEADER_BYTES + entriesBytes + KEY_BYTES - 1);
}

/**
 * Returns the size of the frame for `logs`. Throws `ERR_INVALID_ARGUMENT` if an entry is invalid or
 * the batch is too large for one frame.
 */
export function frameBytes(logs: readonly Log[]): number {
  let sizeBytes = 0;
  for (const log of logs) sizeBytes += entryBytes(log);
  if (sizeBytes < TWO_TO_32) return paddedFrameBytes(sizeBytes);
  throw invalidArgument(
    `a batch of entries must be smaller than ${TWO_TO_32} bytes, got ${sizeBytes}`,
  );
}

/** Encodes a frame into `into` and zeroes the remainder. `offset` is its position in the file. */
export function writeFrame(
  logs: readonly Log[],
  commitIndex: number,
  into: Uint8Array,
  offset: number,
  seed: number,
): void {
  const view = new DataView(into.buffer, into.byteOffset, into.byteLength);
  let end = FRAME_HEADER_BYTES;
  for (const log of logs) end = writeEntry(log, into, view, end, seed);
  into.fill(0, end);
  view.setUint32(MAGIC, FRAME_MAGIC);
  view.setUint32(VERSION, FRAME_VERSION);
  view.setUint32(LENGTH, end - FRAME_HEADER_BYTES);
  view.setUint32(SECTOR, offset / SECTOR_BYTES);
  setInt64(view, COMMIT, commitIndex);
  view.setUint32(CHECKSUM, crc32(into, LENGTH, FRAME_HEADER_BYTES, seed));
}

/** An entry in a segment. */
interface StoredEntry {
  readonly index: number;
  readonly record: Uint8Array;
}

/** A frame with a valid header; its entries may be corrupt. */
export interface SegmentFrame {
  /** The start of this frame, and of the next one. */
  readonly start: number;
  readonly end: number;
  /** The total size of the frame's entries. */
  readonly sizeBytes: number;
  /** The commit index when the frame was written. */
  readonly commitIndex: number;
  /** The entries that precede the first invalid length field. */
  readonly entries: readonly StoredEntry[];
}

/**
 * Parses the frame at file position `start`. Returns `null` if there is no valid frame header.
 *
 * @param bytesStart the file position of `bytes`
 */
export function frameAt(
  bytes: Uint8Array,
  start: number,
  seed: number,
  bytesStart = 0,
): SegmentFrame | null {
  const rest = bytes.subarray(start - bytesStart);
  if (rest.length < SECTOR_BYTES) return null;
  const view = new DataView(rest.buffer, rest.byteOffset, rest.length);
  if (view.getUint32(MAGIC) !== FRAME_MAGIC || view.getUint32(SECTOR) !== start / SECTOR_BYTES) {
    return null;
  }
  if (view.getUint32(CHECKSUM) !== crc32(rest, LENGTH, FRAME_HEADER_BYTES, seed)) return null;
  const length = view.getUint32(LENGTH);
  const entriesEnd = Math.min(FRAME_HEADER_BYTES + length, view.byteLength);
  const entries: StoredEntry[] = [];
  for (let at = FRAME_HEADER_BYTES; at + RECORD_HEADER_BYTES <= entriesEnd;) {
    const record = at + RECORD_HEADER_BYTES;
    const end = record + view.getUint32(at + KEY_BYTES);
    if (end > entriesEnd) break;
    const index = view.getUint32(at) * TWO_TO_32 + view.getUint32(at + 4);
    entries.push({ index, record: rest.subarray(record, end) });
    at = end;
  }
  const commitIndex = view.getUint32(COMMIT) * TWO_TO_32 + view.getUint32(COMMIT + 4);
  return { start, end: start + paddedFrameBytes(length), sizeBytes: length, commitIndex, entries };
}

/** Counts the entries before the first corrupt one. Returns `null` if the frame is intact. */
function entriesBeforeCorruption(
  { sizeBytes, entries }: SegmentFrame,
  seed: number,
): number | null {
  let foundBytes = 0;
  for (const [at, { index, record }] of entries.entries()) {
    try {
      decodeRecord(index, record, seed);
    } catch {
      return at;
    }
    foundBytes += RECORD_HEADER_BYTES + record.length;
  }
  return entries.length > 0 && foundBytes === sizeBytes ? null : entries.length;
}

/** The content of a segment. */
export interface SegmentContents {
  /** The last index, or 0 if the segment is empty. */
  readonly last: number;
  /** The commit index of the last frame. */
  readonly commitIndex: number;
  /** The indexes of entries that match {@link isTracked}. */
  readonly tracked: number[];
  /** First index and offset of each frame. */
  readonly frames: readonly (readonly [first: number, start: number])[];
  /** The end of the last frame. */
  readonly end: number;
}

/**
 * Scans a segment from the start. Writes are serialized, so a crash can tear only the last frame.
 * Throws `ERR_STORE_CORRUPT` if a valid frame header follows a corrupt frame: that proves the
 * corrupt frame was acknowledged, even if the later frame's entries are also corrupt.
 */
export function readSegment(path: string, bytes: Uint8Array, seed: number): SegmentContents {
  const frames: [number, number][] = [];
  const tracked: number[] = [];
  let last = 0;
  let commitIndex = 0;
  let end = 0;
  let corruptIndex = 0;
  for (;;) {
    const frame = frameAt(bytes, end, seed);
    const intact = frame === null ? 0 : entriesBeforeCorruption(frame, seed);
    if (frame === null || intact !== null) {
      const first = last === 0 ? (frame?.entries[0]?.index ?? 1) : last + 1;
      corruptIndex = first + (intact ?? 0);
      break;
    }
    for (const { index, record } of frame.entries) {
      if (last !== 0 && index !== last + 1) {
        throw corrupt(path, `expected entry ${last + 1} at byte ${end}, got ${index}`);
      }
      last = index;
      if (isTracked(recordType(record))) tracked.push(index);
    }
    frames.push([last - frame.entries.length + 1, end]);
    commitIndex = frame.commitIndex;
    end = frame.end;
  }
  for (let start = end + SECTOR_BYTES; start < bytes.length; start += SECTOR_BYTES) {
    if (frameAt(bytes, start, seed) === null) continue;
    throw corrupt(
      path,
      `log ${corruptIndex} at byte ${end} is unreadable, but more entries follow`,
    );
  }
  return { last, commitIndex, tracked, frames, end };
}
