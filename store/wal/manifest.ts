import { utf8, utf8ToString } from '../../internal/bytes.ts';
import type { FileSystem } from '../../internal/files/file-system.ts';
import { corrupt, decodeJSON } from '../entry-codec.ts';
import type { SegmentEnd } from '../stable-keys.ts';
import { FileWindow } from './file-window.ts';
import { checksumSeed, frameAt } from './segment-frame.ts';

/** The store subdirectory that holds the segments. */
export const LOG_DIRECTORY = 'log';
/** The stable key of the manifest, which lists the live segments. */
export const KEY_SEGMENTS = utf8('LogSegments');
/** The stable key of the highest segment number ever added to the manifest. */
export const KEY_SEGMENT_COUNT = utf8('LogSegmentCount');

/** Atomic storage for the segment manifest. */
export interface ManifestStore {
  /** Returns the current manifest, or `null` if none has been written. */
  read(): Uint8Array | null;
  /** Returns the segment count stored with the manifest, or 0. */
  readCount(): number;
  /** Writes the manifest and the count. Resolves once both are durable. */
  write(list: Uint8Array, count: number): Promise<void>;
}

/** Parses the segment number from a file name. Returns 0 if the file is not a segment. */
export function segmentNumber(name: string): number {
  return Number(/^segment-(\d{1,15})-\w+$/.exec(name)?.[1] ?? 0);
}

/** Returns whether `name` is a segment file name. */
export function isSegmentName(name: string): boolean {
  return segmentNumber(name) > 0;
}

/**
 * A segment's record in the manifest. `tracked` holds the indexes of entries that match
 * `isTracked`. For the active segment, `last` is 0 and the current values must be read from the
 * file.
 */
export type ManifestEntry = readonly [
  name: string,
  first: number,
  last: number,
  commitIndex: number,
  tracked: number[],
];

function isManifestEntry(value: unknown): value is ManifestEntry {
  if (!Array.isArray(value) || !Array.isArray(value[4])) return false;
  const [name, ...indexes]: unknown[] = value.flat();
  return typeof name === 'string' && isSegmentName(name) && indexes.every(Number.isSafeInteger);
}

/** Decodes the manifest, which is stored as JSON to keep it human-readable. */
export function decodeManifest(bytes: Uint8Array | null): readonly ManifestEntry[] {
  if (bytes === null) return [];
  const list = decodeJSON(bytes, 'the segment manifest');
  if (Array.isArray(list) && list.every(isManifestEntry)) return list;
  throw corrupt('the segment manifest', `invalid contents: ${utf8ToString(bytes).slice(0, 100)}`);
}

/**
 * Throws `ERR_STORE_CORRUPT` if the active segment ends before an acknowledged entry. Without this
 * check, the loss would look like a torn write.
 */
export function checkSegmentEnd(path: string, found: SegmentEnd, acknowledged: SegmentEnd): void {
  if (found.segment !== acknowledged.segment || found.last >= acknowledged.last) return;
  const detail = `entries up to ${acknowledged.last} were acknowledged`;
  throw corrupt(
    path,
    `${detail}, but the segment ends at ${found.last}: it was truncated, corrupted or replaced`,
  );
}

async function hasSecondFrame(files: FileSystem, path: string, seed: number): Promise<boolean> {
  const file = await files.open(path);
  try {
    const window = new FileWindow();
    await window.load(file, 0, await file.size());
    const first = frameAt(window.bytes, 0, seed);
    return first !== null && frameAt(window.bytes, first.end, seed) !== null;
  } finally {
    await file.close();
  }
}

/**
 * Throws `ERR_STORE_CORRUPT` if the manifest is stale. `names` are the files that it does not list,
 * and `count` is its segment count. A crash can leave only one unlisted segment above `count`:
 * number `count + 1`, with at most one frame. Any further data is written only after the manifest
 * has been updated.
 */
export async function checkManifestIsCurrent(
  files: FileSystem,
  directory: string,
  names: Iterable<string>,
  count: number,
): Promise<void> {
  for (const name of names) {
    if (segmentNumber(name) <= count) continue;
    const path = files.join(directory, name);
    const isNext = segmentNumber(name) === count + 1;
    if (isNext && !(await hasSecondFrame(files, path, checksumSeed(name)))) continue;
    const detail = `it ends at segment ${count} and does not list ${path}`;
    throw corrupt('the segment manifest', `${detail}: data.mdb was replaced by an older copy`);
  }
}
