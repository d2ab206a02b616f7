import { utf8 } from '../../internal/bytes.ts';
import { allocate } from '../../internal/memory/slab.ts';
import {
  corrupt,
  decodeJSON,
  decodeUint64,
  decodeValue,
  encodeValue,
  type KeyedRecord,
  setInt64,
} from '../entry-codec.ts';
import { type IndexRange, includes, union } from './index-ranges.ts';

/**
 * Log metadata that lets a node start without scanning the log. Stored in the root database, whose
 * page LMDB rewrites in every transaction anyway.
 */
export interface LogSummary {
  /** The commit index at the time of the last append. */
  readonly commitIndex: number;
  /**
   * The indexes in the log: one range, unless the log has gaps. They are stored separately from the
   * blocks, so a corrupt block cannot look like a gap.
   */
  readonly ranges: readonly IndexRange[];
  /** The indexes of entries that match `isTracked`, in ascending order. */
  readonly tracked: readonly number[];
}

const INTEGER_BYTES = 8;
const COMMIT_KEY = utf8('commit');

export const EMPTY_SUMMARY: LogSummary = { commitIndex: 0, ranges: [], tracked: [] };

/**
 * Returns the summary after a change, reusing the `tracked` array if it is unchanged.
 *
 * @param kept the entries that the change neither deletes nor overwrites
 * @param added the summary of the entries that it stores
 */
export function summaryAfter(
  before: LogSummary,
  kept: readonly IndexRange[],
  added: LogSummary,
): LogSummary {
  const tracked = before.tracked.filter((index) => includes(kept, index));
  const isSame = added.tracked.length === 0 && tracked.length === before.tracked.length;
  return {
    commitIndex: added.ranges.length > 0 ? added.commitIndex : before.commitIndex,
    ranges: union(kept, added.ranges),
    tracked: isSame ? before.tracked : [...tracked, ...added.tracked].sort((a, b) => a - b),
  };
}

/** The commit index and the ranges share a record, because every append changes both. */
function encodeCommit({ commitIndex, ranges }: LogSummary): KeyedRecord {
  const bytes = allocate(INTEGER_BYTES * (1 + 2 * ranges.length));
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  setInt64(view, 0, commitIndex);
  let offset = INTEGER_BYTES;
  for (const { first, last } of ranges) {
    setInt64(view, offset, first);
    setInt64(view, offset + INTEGER_BYTES, last);
    offset += 2 * INTEGER_BYTES;
  }
  return encodeValue(COMMIT_KEY, bytes);
}

/** Encodes a summary. The tracked list can be long, so it is omitted if `stored` already has it. */
export function encodeSummary(summary: LogSummary, stored: LogSummary | null): KeyedRecord[] {
  const commit = encodeCommit(summary);
  if (summary.tracked === stored?.tracked) return [commit];
  return [commit, encodeValue(utf8('tracked'), utf8(JSON.stringify(summary.tracked)))];
}

/**
 * Decodes the summary of a non-empty log. Throws `ERR_STORE_CORRUPT` if a record is corrupt or
 * missing.
 *
 * @param recordOf reads a key of the root database
 */
export function decodeSummary(recordOf: (key: string) => Uint8Array | undefined): LogSummary {
  const read = (key: string, what: string): Uint8Array => {
    const record = recordOf(key);
    if (record === undefined) throw corrupt(what, `the key "${key}" is missing`);
    return decodeValue(utf8(key), record, what);
  };
  const commit = read('commit', 'the commit index');
  const integerAt = (offset: number): number =>
    decodeUint64(commit.subarray(offset, offset + INTEGER_BYTES), 'the commit index');
  const ranges: IndexRange[] = [];
  for (let offset = INTEGER_BYTES; offset < commit.length; offset += 2 * INTEGER_BYTES) {
    ranges.push({ first: integerAt(offset), last: integerAt(offset + INTEGER_BYTES) });
  }
  const what = 'the list of tracked indexes';
  const tracked = decodeJSON(read('tracked', what), what);
  if (!Array.isArray(tracked)) throw corrupt(what, 'it is not an array');
  return { commitIndex: integerAt(0), ranges, tracked };
}
