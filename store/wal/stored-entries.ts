/** Reads log segments without opening the store. Unlike `Segment`, it continues after corruption. */

import type { FileSystem, ReadableFile } from '../../internal/files/file-system.ts';
import { corrupt } from '../entry-codec.ts';
import type { SegmentEnd } from '../stable-keys.ts';
import { FileWindow } from './file-window.ts';
import { checkSegmentEnd, type ManifestEntry } from './manifest.ts';
import {
  checksumSeed,
  frameAt,
  readSegment,
  SECTOR_BYTES,
  type SegmentFrame,
} from './segment-frame.ts';

/** The minimum size of a read. */
const WINDOW_BYTES = 1 << 20;

/** An entry as stored in a log segment. Its record has not been verified. */
export interface SegmentEntry {
  readonly path: string;
  readonly index: number;
  readonly record: Uint8Array;
  /** The seed of its checksum. */
  readonly seed: number;
  /** The commit index when the entry was written. */
  readonly commitIndex: number;
}

/** Yields the frames that have a valid header. The file may be too large for one buffer. */
async function* framesIn(file: ReadableFile, seed: number): AsyncGenerator<SegmentFrame, void> {
  const sizeBytes = await file.size();
  let window = new FileWindow();
  const parse = async (start: number, end: number): Promise<SegmentFrame | null> => {
    if (!window.has(start, end - start)) {
      // Use a new buffer, because the caller may still hold records from the previous one.
      window = new FileWindow();
      await window.load(file, start, end - start, Math.min(WINDOW_BYTES, sizeBytes - start));
    }
    return frameAt(window.view(start, end), start, seed, start);
  };
  for (let start = 0; start + SECTOR_BYTES <= sizeBytes;) {
    // The first sector gives the size of the frame.
    const header = await parse(start, start + SECTOR_BYTES);
    const frame = header && (await parse(start, Math.min(header.end, sizeBytes)));
    if (frame !== null) yield frame;
    start = frame?.end ?? start + SECTOR_BYTES;
  }
}

/** Finds the end of the active segment as startup does, which discards an incomplete last frame. */
async function findLastIndex(file: ReadableFile, path: string, seed: number): Promise<number> {
  const window = new FileWindow();
  await window.load(file, 0, await file.size());
  return readSegment(path, window.bytes, seed).last;
}

/**
 * Yields the entries that can be found in a segment. Throws if the file cannot be read, or if the
 * active segment ends before `acknowledged`.
 *
 * @param onError called with the segment's last index, if that is known. Reading continues unless
 *   it throws
 */
export async function* storedEntries(
  files: FileSystem,
  directory: string,
  [name, first, last]: ManifestEntry,
  acknowledged: SegmentEnd,
  onError: (error: unknown, lastIndex?: number) => void,
): AsyncGenerator<SegmentEntry, void> {
  const path = files.join(directory, name);
  const seed = checksumSeed(name);
  const isActive = last === 0;
  let end = last;
  let found = 0;
  const file = await files.open(path);
  try {
    if (isActive) {
      end = await findLastIndex(file, path, seed).catch((error: unknown) => {
        onError(error);
        return Number.POSITIVE_INFINITY;
      });
    }
    for await (const { entries, commitIndex } of framesIn(file, seed)) {
      const listed = entries.filter(({ index }) => index >= first && index <= end);
      for (const { index, record } of listed) yield { path, index, record, seed, commitIndex };
      found += listed.length;
      // The rest of a torn write can look like earlier entries.
      if (listed.some(({ index }) => index === end)) break;
    }
  } finally {
    await file.close();
  }
  if (isActive) checkSegmentEnd(path, { segment: name, last: end }, acknowledged);
  const expected = Math.max(first, end) - first + 1;
  if (found === expected || !Number.isFinite(end)) return;
  const detail = `expected ${expected} entries starting at index ${first}, found ${found}`;
  onError(corrupt(path, detail), isActive ? undefined : last);
}
