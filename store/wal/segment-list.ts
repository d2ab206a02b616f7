import { utf8, utf8ToString } from '../../internal/bytes.ts';
import type { FileSystem } from '../../internal/files/file-system.ts';
import { corrupt } from '../entry-codec.ts';
import type { SegmentEnd } from '../stable-keys.ts';
import { FileWindow } from './file-window.ts';
import { frameAt, seedOf } from './segment-frame.ts';

/** The directory of the segments within that of the store. */
export const LOG_DIRECTORY = 'log';
/** The stable key of the list of segments. */
export const KEY_SEGMENTS = utf8('LogSegments');
/** The stable key of the highest number of a segment that a list has ever had. */
export const KEY_SEGMENT_COUNT = utf8('LogSegmentCount');

/** Stores the list of segments, atomically. */
export interface SegmentList {
  /** The last list written; `null` if there is none. */
  read(): Uint8Array | null;
  /** The count that was written with it; 0 if there is none. */
  readCount(): number;
  /** Resolves when the list and the count are durable. */
  write(list: Uint8Array, count: number): Promise<void>;
}

/** The number in the name of a file; 0 if it is not a segment. */
export function numberOf(name: string): number {
  return Number(/^segment-(\d{1,15})-\w+$/.exec(name)?.[1] ?? 0);
}

/** True for the name of a file of the log. */
export function isSegmentName(name: string): boolean {
  return numberOf(name) > 0;
}

/**
 * A segment in the list: name of the file, first index, last index, commit index, and the indexes
 * that `isTracked` names. While entries are appended, the last index is 0, and the file has
 * newer values.
 */
export type ListedSegment = readonly [
  name: string,
  first: number,
  last: number,
  commitIndex: number,
  tracked: number[],
];

function isListed(value: unknown): value is ListedSegment {
  if (!Array.isArray(value) || !Array.isArray(value[4])) return false;
  const [name, ...indexes]: unknown[] = value.flat();
  return typeof name === 'string' && isSegmentName(name) && indexes.every(Number.isSafeInteger);
}

/** Reads the list from the stable store. It is JSON, so that people can read it. */
export function decodeSegmentList(bytes: Uint8Array | null): readonly ListedSegment[] {
  if (bytes === null) return [];
  const list: unknown = JSON.parse(utf8ToString(bytes));
  if (Array.isArray(list) && list.every(isListed)) return list;
  throw corrupt('the list of segments', `it says ${utf8ToString(bytes).slice(0, 100)}`);
}

/**
 * Throws `ERR_STORE_CORRUPT` if the segment to which entries were appended ends before an entry
 * that was acknowledged. Without this check, the loss would look like a torn write.
 */
export function checkEnd(path: string, found: SegmentEnd, acknowledged: SegmentEnd): void {
  if (found.segment !== acknowledged.segment || found.last >= acknowledged.last) return;
  const detail = `expected entries up to ${acknowledged.last}, which were acknowledged`;
  throw corrupt(path, `${detail}, but it ends at ${found.last}: it was cut, damaged or replaced`);
}

async function hasSecondFrame(files: FileSystem, path: string, seed: number): Promise<boolean> {
  const file = await files.open(path);
  try {
    const window = new FileWindow(file, 0);
    await window.load(0, await file.size());
    const first = frameAt(window.bytes, 0, seed);
    return first !== null && frameAt(window.bytes, first.end, seed) !== null;
  } finally {
    await file.close();
  }
}

/**
 * Throws `ERR_STORE_CORRUPT` if one of the files `names` was added to a newer list than the one
 * that counts `count` segments. A crash can leave only the next segment, with one frame: the second
 * frame and further segments are written after the list.
 */
export async function checkListIsNewest(
  files: FileSystem,
  directory: string,
  names: Iterable<string>,
  count: number,
): Promise<void> {
  for (const name of names) {
    if (numberOf(name) <= count) continue;
    const path = files.join(directory, name);
    const isNext = numberOf(name) === count + 1;
    if (isNext && !(await hasSecondFrame(files, path, seedOf(name)))) continue;
    const detail = `expected it to name ${path}, but it ends at segment ${count}`;
    throw corrupt('the list of segments', `${detail}: data.mdb was replaced by an older copy`);
  }
}
