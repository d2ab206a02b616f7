/** Scans a file's records in key order, and overlays pending changes. */
import type { LMDBFile } from '../../../../store/internal.ts';

/** An LMDB key with one character per byte, so that string order matches LMDB's byte order. */
export type RecordKey = string;
/** A half-open key range: the first key is inclusive, the second exclusive. */
export type KeyRange = readonly [RecordKey, RecordKey];
export type Pair = readonly [RecordKey, Buffer];
/** Records that override those in a file; `null` marks a deletion. */
export type Changes = Map<RecordKey, Buffer | null>;

/** All records from the start of a range up to, but excluding, `end`. */
export interface RecordChunk {
  readonly pairs: Pair[];
  readonly end: RecordKey;
}

/** The approximate size of one read. */
const READ_BYTES = 64 * 1024;

/**
 * Reads the first chunk of a range, leaving no cursor or transaction open.
 *
 * @param check throws for a corrupt record
 * @param corrupt creates the error for keys that are out of order
 * @param wantedBytes the approximate size to read, capped at `READ_BYTES`
 */
export function readChunk(
  file: LMDBFile,
  [start, end]: KeyRange,
  check: (key: RecordKey, record: Buffer) => Buffer,
  corrupt: (detail: string) => Error,
  wantedBytes = READ_BYTES,
): RecordChunk {
  const pairs: Pair[] = [];
  let sizeBytes = 0;
  let previous: RecordKey | null = null;
  for (const { key, value } of file.getRange({ start, end })) {
    // A corrupt branch page can lead back to an earlier leaf, and the scan would never end.
    const isInOrder = previous === null ? key >= start : key > previous;
    if (!isInOrder) throw corrupt('its keys are out of order');
    previous = key;
    if (sizeBytes >= Math.min(wantedBytes, READ_BYTES)) return { pairs, end: key };
    pairs.push([key, check(key, value)]);
    sizeBytes += key.length + value.length;
  }
  return { pairs, end };
}

/** Yields the records in a range, reading one chunk at a time. */
export function* scanInChunks(
  [first, end]: KeyRange,
  read: (rest: KeyRange) => RecordChunk,
): Generator<Pair> {
  for (let start = first; start < end;) {
    const chunk = read([start, end]);
    start = chunk.end;
    yield* chunk.pairs;
  }
}

/** Overlays changes on sorted records; later layers win. The layers are copied eagerly. */
export function merge(
  stored: Iterable<Pair>,
  layers: Changes[],
  [first, end]: KeyRange,
): Iterable<Pair> {
  const changes: Changes = new Map();
  for (const layer of layers) {
    for (const [key, record] of layer) if (key >= first && key < end) changes.set(key, record);
  }
  const added = [...changes].filter((pair): pair is [RecordKey, Buffer] => pair[1] !== null);
  added.sort(([a], [b]) => (a < b ? 1 : -1));
  return (function* () {
    for (const pair of stored) {
      for (let next = added.at(-1); next !== undefined && next[0] <= pair[0]; next = added.at(-1)) {
        added.pop();
        yield next;
      }
      if (!changes.has(pair[0])) yield pair;
    }
    yield* added.reverse();
  })();
}
