import { invalidArgument } from '../internal/checks.ts';
import {
  assertArray,
  assertBytes,
  assertIndex,
  assertPositiveInteger,
} from '../internal/validators.ts';
import { isIndex } from '../raft/arguments.ts';
import { assertLogNotFreed, type Log } from '../raft/ports/log.ts';
import { PooledLog, payloadBytesOf } from '../raft/ports/pooled-log.ts';
import type { StableWrite } from '../raft/ports/stable.ts';

/** The indexes that a write deletes, inclusive. */
export interface DeletedRange {
  readonly min: number;
  readonly max: number;
}

/** An empty range, for a write that deletes nothing. */
export const NO_ENTRIES: DeletedRange = { min: 1, max: 0 };

/** A byte limit for `getLogRange`, which always returns the first entry. */
export const FIRST_ENTRY_ONLY = 0;

/**
 * Throws unless every entry can be stored. Checks all of them first, so that a batch with one
 * invalid entry is rejected completely.
 *
 * @param from the lowest allowed index
 */
export function checkLogs(logs: readonly Log[], from = 1): void {
  assertArray('logs', logs);
  for (const log of logs) {
    assertPositiveInteger('log index', log?.index);
    if (!isIndex(log.term)) assertIndex(`term of log ${log.index}`, log.term);
    if (!(log instanceof PooledLog)) assertLogNotFreed(log);
    if (log.index < from) {
      const expected = `replacement logs must have index ${from} or higher`;
      throw invalidArgument(`${expected}, got ${log.index}`);
    }
  }
}

/** Throws unless both bounds of a deletion are valid indexes. The range may be empty. */
export function checkRange(min: number, max: number): void {
  assertIndex('start of the range', min);
  assertIndex('end of the range', max);
}

/** Throws unless the entries are contiguous from `last`, the log's last index (0 if empty). */
export function checkConsecutive(logs: readonly Pick<Log, 'index'>[], last: number): void {
  let before = last;
  for (const { index } of logs) {
    if (before !== 0 && index !== before + 1) {
      throw invalidArgument(
        `non-monotonic log entries: tried to append index ${index} after ${before}`,
      );
    }
    before = index;
  }
}

/** Throws if deleting `min` to `max` would leave a gap in a log from `first` to `last`. */
export function checkDeletion(min: number, max: number, first: number, last: number): void {
  if (min <= first || max >= last) return;
  throw invalidArgument(
    'only a prefix or suffix of the log can be deleted: ' +
      `got ${min} to ${max}, log spans ${first} to ${last}`,
  );
}

/**
 * Collects entries `first` to `last`, stopping before their total size exceeds `maxBytes`. The
 * first entry is always included. Returns `undefined` if an entry is missing.
 */
export function collectRange(
  first: number,
  last: number,
  maxBytes: number,
  read: (index: number) => Log | undefined,
): Log[] | undefined {
  const logs: Log[] = [];
  let sizeBytes = 0;
  for (let index = first; index <= last; index += 1) {
    const log = read(index);
    if (log === undefined) return undefined;
    sizeBytes += payloadBytesOf(log);
    if (sizeBytes > maxBytes && logs.length > 0) break;
    logs.push(log);
  }
  return logs;
}

/** Throws unless every write has a byte key, and bytes or a non-negative integer as its value. */
export function checkWrites(writes: readonly StableWrite[]): void {
  assertArray('writes', writes);
  for (const write of writes) {
    assertBytes('key', write?.key);
    if (typeof write.value === 'number') assertIndex('value', write.value);
    else assertBytes('value', write.value);
  }
}
