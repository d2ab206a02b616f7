import { utf8ToString } from '../../internal/bytes.ts';
import type { Log } from '../../raft/ports/log.ts';
import { throwUnlessCorruption } from '../corruption.ts';
import { corrupt, decodeUint64 } from '../entry-codec.ts';
import { type IndexRange, intersect } from './index-ranges.ts';
import { describeBlock, LogBlock } from './log-block.ts';
import { decodeSummary, type LogSummary } from './log-summary.ts';
import type { CorruptionHandler, PageReader } from './page-reader.ts';

/**
 * Consecutive entries that the log should contain. The range comes from the keys and the summary,
 * so it is known even if the block is corrupt or missing.
 */
export interface StoredBlock extends IndexRange {
  /**
   * Verifies the block, and returns entries `first` to `last`. Throws `ERR_STORE_CORRUPT` if it is
   * corrupt or missing, and `ERR_STORE_VERSION` if a newer release wrote it.
   */
  read(): Log[];
}

/** Reads the records of the root database, by key. */
export async function rootRecords(
  file: PageReader,
  onCorruption: CorruptionHandler,
): Promise<Map<string, Uint8Array>> {
  const records = new Map<string, Uint8Array>();
  for await (const { key, record } of file.root(onCorruption)) {
    records.set(utf8ToString(key), record);
  }
  return records;
}

async function readSummary(file: PageReader): Promise<LogSummary> {
  const records = await rootRecords(file, throwUnlessCorruption);
  return decodeSummary((key) => records.get(key));
}

/** Returns the commit index, or 0 if the log is empty. Throws if the summary is corrupt. */
export async function storedCommitIndex(file: PageReader): Promise<number> {
  const { done: isEmpty } = await file.database('logs', throwUnlessCorruption).next();
  return isEmpty ? 0 : (await readSummary(file)).commitIndex;
}

function missing(range: IndexRange): StoredBlock {
  const read = (): never => {
    throw corrupt(describeBlock(range), 'it is missing, or has a corrupt key');
  };
  return { ...range, read };
}

/**
 * Yields the block that is stored under the key `last`. If expected entries before that block are
 * missing, first yields a placeholder for each missing range.
 */
function* blocksUpTo(
  last: number,
  record: Uint8Array,
  expected: readonly IndexRange[] | null,
): Generator<StoredBlock, void> {
  const range = { first: expected?.at(-1)?.first ?? last, last };
  let block: LogBlock;
  try {
    block = new LogBlock(last, record, () => describeBlock(range));
  } catch (error) {
    yield* expected?.slice(0, -1).map(missing) ?? [];
    const read = (): never => {
      throw error;
    };
    return yield { ...range, read };
  }
  yield* intersect(expected ?? [], { first: 1, last: block.first - 1 }).map(missing);
  for (const { first } of intersect(expected ?? [block], block)) {
    yield { first, last, read: () => block.entries({ first, last }) };
  }
}

/**
 * Yields the log of an LMDB store in index order, without opening the store. Omits the entries that
 * compaction left in the first block. Does not report a corrupt summary; `storedCommitIndex` does.
 *
 * @param onCorruption called for each unreadable page or key
 */
export async function* storedBlocks(
  file: PageReader,
  onCorruption: CorruptionHandler,
): AsyncGenerator<StoredBlock, void> {
  // There are no ranges if the summary is corrupt.
  const ranges = (await readSummary(file).catch(throwUnlessCorruption))?.ranges ?? [];
  let next = 1;
  for await (const { key, record } of file.database('logs', onCorruption)) {
    let last: number;
    try {
      last = decodeUint64(key, 'a log key');
    } catch (error) {
      onCorruption(error);
      continue;
    }
    const expected = intersect(ranges, { first: next, last });
    if (ranges.length === 0) {
      // Without a summary, only the block knows its range.
      yield* blocksUpTo(last, record, null);
    } else if (expected.at(-1)?.last === last) {
      yield* blocksUpTo(last, record, expected);
      next = last + 1;
    } else {
      onCorruption(corrupt('a log key', `${last} is out of order, or not an index in the log`));
    }
  }
  yield* intersect(ranges, { first: next, last: Number.MAX_SAFE_INTEGER }).map(missing);
}
