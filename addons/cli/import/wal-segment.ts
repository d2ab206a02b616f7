/**
 * Reads a raft-wal segment: a header followed by frames. Each write is a batch of frames ending in
 * a commit frame, which holds the CRC-32C of all bytes since the previous commit frame.
 */

import type { Log } from '../../../index.ts';
import { crc32InJavaScript, crcTable } from '../../../internal/checksum/crc32.ts';
import { decodeTime } from '../../../internal/msgpack/timestamp.ts';
import { isLogType } from '../../../raft/internal.ts';
import type { SourceFile } from './source-file.ts';

const FILE_HEADER_BYTES = 32;
/** Type (4 bytes), then length or checksum (4). Frames are padded to a multiple of this. */
const FRAME_BYTES = 8;
const ENTRY = 1;
const INDEX = 2;
const COMMIT = 3;
const WINDOW_BYTES = 1 << 16;

const CASTAGNOLI = crcTable(0x82f63b78);

/** Decodes index, term and type as varints, data and extensions with their lengths, and a time. */
function decodeEntry(bytes: Buffer): Log {
  let at = 0;
  function varint(): number {
    let value = 0;
    for (let weight = 1; ; weight *= 128) {
      const byte = bytes.readUInt8(at);
      at += 1;
      value += (byte & 127) * weight;
      if (byte < 128) return value;
    }
  }
  function field(): Buffer | null {
    const length = varint();
    at += length;
    return length === 0 ? null : bytes.subarray(at - length, at);
  }
  const index = varint();
  const term = varint();
  const type = varint();
  if (!isLogType(type)) throw new Error(`expected a log type of 0 to 5, got ${type}`);
  const data = field();
  const extensions = field();
  const appendedAt = decodeTime(bytes, at, bytes.length - at);
  return { index, term, type, data, extensions, appendedAt };
}

/** Returns the entries and end offset of the batch at `start`; `null` if it is torn or corrupt. */
function readBatch(file: SourceFile, start: number): { entries: Buffer[]; end: number } | null {
  const ranges: [offset: number, length: number][] = [];
  for (let at = Math.max(start, FILE_HEADER_BYTES); at + FRAME_BYTES <= file.sizeBytes;) {
    const frame = file.read(at, FRAME_BYTES);
    const type = frame.readUInt32LE(0);
    const value = frame.readUInt32LE(4);
    if (type === COMMIT) {
      const bytes = file.read(start, at - start);
      if (crc32InJavaScript(bytes, 0, bytes.length, 0, CASTAGNOLI) !== value) return null;
      const entries = ranges.map(([offset, length]) => bytes.subarray(offset, offset + length));
      return { entries, end: at + FRAME_BYTES };
    }
    if (type !== ENTRY && type !== INDEX) return null;
    if (type === ENTRY) ranges.push([at + FRAME_BYTES - start, value]);
    at += FRAME_BYTES + Math.ceil(value / FRAME_BYTES) * FRAME_BYTES;
  }
  return null;
}

/** True if a valid batch begins anywhere after `start`. */
function hasBatchAfter(file: SourceFile, start: number): boolean {
  for (let position = start; position < file.sizeBytes; position += WINDOW_BYTES) {
    const window = file.read(position, Math.min(WINDOW_BYTES, file.sizeBytes - position));
    for (let at = 0; at + FRAME_BYTES <= window.length; at += FRAME_BYTES) {
      if (window.readUInt32LE(at) !== COMMIT) continue;
      if ((readBatch(file, position + at + FRAME_BYTES)?.entries.length ?? 0) > 0) return true;
    }
  }
  return false;
}

/** Yields a segment's entries, from `baseIndex` through the last valid batch. */
export function* readSegment(file: SourceFile, baseIndex: number): Generator<Log> {
  let index = baseIndex;
  let end = 0;
  for (let batch = readBatch(file, end); batch !== null; batch = readBatch(file, end)) {
    for (const bytes of batch.entries) {
      const log = file.decode(`entry ${index}`, () => decodeEntry(bytes));
      if (log.index !== index)
        throw file.corruptionError(`expected entry ${index}, got ${log.index}`);
      yield log;
      index += 1;
    }
    end = batch.end;
  }
  // A crash can tear only the last write, because each write waits for the previous sync.
  if (hasBatchAfter(file, end))
    throw file.corruptionError(`the batch containing entry ${index} is corrupt`);
}
