import { RaftError } from '../internal/raft-error.ts';
import type { Log } from '../raft/ports/log.ts';

/** Throws for an invalid argument. */
export function throwInvalid(message: string): never {
  throw new RaftError('ERR_INVALID_ARGUMENT', message);
}

function isInteger(value: number, least: number): boolean {
  return Number.isSafeInteger(value) && value >= least;
}

/** Throws unless `value` is a whole number from `least` to 2^53-1; `what` names it in the text. */
export function checkInteger(what: string, value: number, least: number): void {
  if (isInteger(value, least)) return;
  throwInvalid(`${what} must be an integer from ${least} to 2^53-1, got ${String(value)}`);
}

/**
 * Throws unless every entry can be stored. Checks all of them first, so that a batch with one
 * invalid entry is rejected completely.
 *
 * @param from the lowest allowed index
 */
export function checkLogs(logs: readonly Log[], from = 1): void {
  for (const log of logs) {
    checkInteger('log index', log.index, 1);
    if (!isInteger(log.term, 0)) checkInteger(`term of log ${log.index}`, log.term, 0);
    if (log.index < from) {
      const expected = `logs that replace the tail from ${from} must not lie below it`;
      throwInvalid(`${expected}, got ${log.index}`);
    }
  }
}

/** Throws unless the range of a deletion is made of indexes. A range may be empty. */
export function checkRange(min: number, max: number): void {
  checkInteger('start of the range', min, 0);
  checkInteger('end of the range', max, 0);
}

/** Throws if the entries leave a gap after `last`, the last one of the log; 0 for an empty log. */
export function checkConsecutive(logs: readonly Pick<Log, 'index'>[], last: number): void {
  let before = last;
  for (const { index } of logs) {
    if (before !== 0 && index !== before + 1) {
      throwInvalid(`non-monotonic log entries: tried to append index ${index} after ${before}`);
    }
    before = index;
  }
}

/** Throws if deleting `min` to `max` would leave a gap in a log from `first` to `last`. */
export function checkDeletion(min: number, max: number, first: number, last: number): void {
  if (min <= first || max >= last) return;
  throwInvalid(
    'only the head or the tail of the log can be deleted: ' +
      `got ${min} to ${max} of ${first} to ${last}`,
  );
}

/**
 * Collects entries from `first` to `last` until the next one would bring their bytes above
 * `maxBytes`; the first is taken whatever its size. `undefined` when `read` finds one missing.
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
    sizeBytes += (log.data?.length ?? 0) + (log.extensions?.length ?? 0);
    if (sizeBytes > maxBytes && logs.length > 0) break;
    logs.push(log);
  }
  return logs;
}
