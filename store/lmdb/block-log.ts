import { copyBytes, utf8 } from '../../internal/bytes.ts';
import { hasCode } from '../../raft/errors.ts';
import type { Log, SharedRead } from '../../raft/ports/log.ts';
import { collectRange } from '../arguments.ts';
import {
  corrupt,
  decodeUint64,
  type Extractor,
  encodeUint64,
  extractorFor,
  type KeyedRecord,
  setInt64,
} from '../entry-codec.ts';
import { type IndexRange, includes, intersect, rangeOf, subtract } from './index-ranges.ts';
import type { LMDBEnvironment } from './lmdb-environment.ts';
import { type BinaryDatabase, readBinary, readError } from './lmdb-errors.ts';
import { type Batch, describeBlock, encodeBatch, LogBlock, MAX_BLOCK_BYTES } from './log-block.ts';
import {
  decodeSummary,
  EMPTY_SUMMARY,
  encodeSummary,
  type LogSummary,
  summaryAfter,
} from './log-summary.ts';

type KeyRange = Parameters<BinaryDatabase['getKeys']>[0];

/** A buffer that every lookup reuses for its key. lmdb-js copies the key before it returns. */
const lookupKey = encodeUint64(0);
const lookupKeyView = new DataView(lookupKey.buffer);

/**
 * The log of an LMDB store: blocks of entries, and a summary that says which indexes exist.
 *
 * - A block's key is its last index, and blocks never overlap. An entry is therefore in the first
 *   block whose key is at or after its index.
 * - Every entry in a block is in the log, except that the first block may start with entries that
 *   compaction has deleted. Compaction therefore neither reads nor writes a block.
 *
 * The caller must let each write settle before it starts the next, and must not write again after a
 * failure.
 *
 * One key per entry would cost a buffer, a checksum call and two B-tree operations per entry, and
 * up to twice the disk space. In exchange, corruption affects a whole block. Every write stores 16
 * bytes per range in the summary, but a Raft log has a gap only where a snapshot was installed.
 */
export class BlockLog {
  readonly #environment: LMDBEnvironment;
  #summary: LogSummary;
  /** The block that was read last, which lives in `#buffer`. Readers get copies of its entries. */
  #cached: LogBlock | null = null;
  readonly #buffer = new Uint8Array(MAX_BLOCK_BYTES);
  /**
   * The indexes that survive the write in progress, or `null` if there is no such write or it only
   * appends. Readers can see a transaction shortly before LMDB reports success, and can also see
   * one that then failed a check. A block that such a write removed must not be reported as
   * corrupt.
   */
  #keptByPendingWrite: readonly IndexRange[] | null = null;

  /** Reads the summary and the keys at both ends of the log, but no block. */
  constructor(environment: LMDBEnvironment) {
    this.#environment = environment;
    this.#summary = this.#readSummary();
  }

  get summary(): LogSummary {
    return this.#summary;
  }

  /** The first index, or 0 if the log is empty. */
  get first(): number {
    return this.#summary.ranges[0]?.first ?? 0;
  }

  /** The last index, or 0 if the log is empty. */
  get last(): number {
    return this.#summary.ranges.at(-1)?.last ?? 0;
  }

  /** Returns an entry, or `undefined` if it is not in the log. */
  get(index: number, shared?: SharedRead): Log | undefined {
    this.#startRead();
    return this.#find(index, extractorFor(shared));
  }

  /** Returns a range of entries; see {@link collectRange}. */
  getRange(first: number, last: number, maxBytes: number, shared?: SharedRead): Log[] | undefined {
    this.#startRead();
    const extract = extractorFor(shared);
    return collectRange(first, last, maxBytes, (index) => this.#find(index, extract));
  }

  /** Deletes a range, which may be empty, and stores a batch, in one transaction. */
  write(deleted: IndexRange, batch: Batch, commitIndex: number): Promise<void> {
    const isAppend = deleted.first > deleted.last && (batch.ranges[0]?.first ?? 0) > this.last;
    return isAppend ? this.#append(batch, commitIndex) : this.#replace(deleted, batch, commitIndex);
  }

  /** Stores a batch that starts after the last entry. Reads nothing and removes nothing. */
  #append(batch: Batch, commitIndex: number): Promise<void> {
    const after = this.#summaryAfter(this.#summary.ranges, batch, commitIndex);
    return this.#commit([], batch.blocks, after);
  }

  /** Removes the entries that are deleted or that the batch overwrites, and stores the batch. */
  async #replace(deleted: IndexRange, batch: Batch, commitIndex: number): Promise<void> {
    // A commit also checks ownership, but this write reads blocks first, and may never commit.
    this.#environment.checkOwner();
    const replaced = [deleted, ...batch.ranges];
    const kept = replaced.reduce(subtract, this.#summary.ranges);
    if (kept === this.#summary.ranges && batch.blocks.length === 0) return;

    const after = this.#summaryAfter(kept, batch, commitIndex);
    const cut = this.#blocksToRewrite(kept, after);
    const rest = cut.flatMap((block) =>
      intersect(kept, block).flatMap((part) => block.entries(part)),
    );
    const blocks = [...encodeBatch(rest).blocks, ...batch.blocks];
    // Remove every key before the first kept entry, including a corrupt key that is in no range.
    const firstKept = kept[0]?.first ?? Number.MAX_SAFE_INTEGER;
    const later = replaced.flatMap((range) =>
      intersect([range], { first: firstKept, last: Number.MAX_SAFE_INTEGER }),
    );
    const removedKeys = [
      ...[{ first: 0, last: firstKept - 1 }, ...later].flatMap((range) => this.#keysIn(range)),
      ...cut.map(({ last }) => encodeUint64(last)),
    ];
    this.#keptByPendingWrite = kept;
    await this.#commit(removedKeys, blocks, after);
  }

  #summaryAfter(kept: readonly IndexRange[], batch: Batch, commitIndex: number): LogSummary {
    const added = { commitIndex, ranges: batch.ranges, tracked: batch.tracked };
    return summaryAfter(this.#summary, kept, added);
  }

  /** Removes keys, and stores blocks and the new summary, in one transaction. */
  async #commit(
    removedKeys: readonly Uint8Array[],
    blocks: readonly KeyedRecord[],
    after: LogSummary,
  ): Promise<void> {
    const { logs, root } = this.#environment.databases;
    const metadata = encodeSummary(after, this.last === 0 ? null : this.#summary);
    await this.#environment.commit(() => {
      for (const key of removedKeys) logs.remove(key);
      for (const { key, record } of blocks) logs.put(key, record);
      for (const { key, record } of metadata) root.put(key, record);
    }, blocks);
    this.#summary = after;
    // In the same step as the summary, so that no read pairs it with a replaced block.
    if (this.#keptByPendingWrite !== null) this.#cached = null;
    this.#keptByPendingWrite = null;
  }

  /**
   * Reads and verifies the blocks that a write must rewrite, because it keeps only some of their
   * entries.
   */
  #blocksToRewrite(kept: readonly IndexRange[], after: LogSummary): LogBlock[] {
    const cut = new Map<number, LogBlock>();
    const add = (index: number): void => {
      const block = this.#readBlock(index, copyBytes);
      if (block === undefined) throw this.#missingBlock(index);
      cut.set(block.last, block);
    };
    for (const { first, last } of kept) {
      if (this.#sharesBlockWithNext(last)) add(last);
      if (first === after.ranges[0]?.first) continue;
      // A block that is no longer the first must drop the entries that compaction left in it.
      if (first === this.first || this.#sharesBlockWithNext(first - 1)) add(first);
    }
    return [...cut.values()];
  }

  #sharesBlockWithNext(index: number): boolean {
    const range = rangeOf(this.#summary.ranges, index);
    return range !== undefined && index < range.last && this.#keyAtOrAfter(index) !== index;
  }

  /**
   * Clears the cached block if a write is replacing entries, so that one read never mixes entries
   * from before and after that write.
   */
  #startRead(): void {
    if (this.#keptByPendingWrite !== null) this.#cached = null;
  }

  #find(index: number, extract: Extractor): Log | undefined {
    if (!Number.isInteger(index) || !includes(this.#summary.ranges, index)) return undefined;
    const cached = this.#cached;
    if (cached !== null && index >= cached.first && index <= cached.last) {
      return cached.entry(index, extract);
    }
    this.#cached = null;
    let isBuffered = false;
    const block = this.#readBlock(index, (record) => {
      // A larger block has only one entry, which is copied before the next lookup.
      isBuffered = record.length <= this.#buffer.length;
      if (!isBuffered) return record;
      this.#buffer.set(record);
      return this.#buffer.subarray(0, record.length);
    });
    if (block === undefined) {
      if (includes(this.#keptByPendingWrite ?? this.#summary.ranges, index)) {
        throw this.#missingBlock(index);
      }
      return undefined;
    }
    if (isBuffered && block.first < block.last) this.#cached = block;
    return block.entry(index, extract);
  }

  /**
   * Reads and verifies the block that holds `index`. Returns `undefined` if no block does.
   *
   * @param keep copies the record out of lmdb-js's memory
   */
  #readBlock(index: number, keep: (record: Uint8Array) => Uint8Array): LogBlock | undefined {
    // A lookup is much cheaper than a cursor, and it finds every block of one entry.
    const exact = this.#blockRecord(index);
    const key = exact === undefined ? this.#keyAtOrAfter(index) : index;
    if (key === undefined) return undefined;
    const record = exact ?? this.#blockRecord(key);
    if (record === undefined) return undefined;
    const block = new LogBlock(key, keep(record), () => this.#describe(index, key));
    return block.first <= index ? block : undefined;
  }

  #missingBlock(index: number): Error {
    return corrupt(index, 'its block is missing, or has a corrupt key');
  }

  /** Names the block that should hold `index`, without trusting its content. */
  #describe(index: number, key: number): string {
    const previous = this.#firstKey({ start: encodeUint64(index - 1), reverse: true }) ?? 0;
    const start = rangeOf(this.#summary.ranges, index)?.first ?? index;
    return describeBlock({ first: Math.max(previous + 1, start), last: key });
  }

  #readSummary(): LogSummary {
    const last = this.#firstKey({ reverse: true }, 'the last key of the log');
    let summary = EMPTY_SUMMARY;
    try {
      summary = decodeSummary((key) => this.#rootRecord(key));
    } catch (error) {
      // An empty log needs no summary, and a new store has none.
      if (last !== undefined || !hasCode(error, 'ERR_STORE_CORRUPT')) throw error;
    }
    const expected = summary.ranges.at(-1)?.last;
    if (last === expected) return last === undefined ? EMPTY_SUMMARY : summary;
    const detail = `expected ${expected ?? 'none'}, got ${last ?? 'none'}`;
    throw corrupt('the last key of the log', detail);
  }

  #rootRecord(key: string): Uint8Array | undefined {
    const { databases, path } = this.#environment;
    return readBinary(databases.root, utf8(key), `the key "${key}"`, path);
  }

  /** Returns a view that is valid only until the next lookup in any LMDB database. */
  #blockRecord(key: number): Uint8Array | undefined {
    const { databases, path } = this.#environment;
    setInt64(lookupKeyView, 0, key);
    try {
      const bytes = databases.logs.getBinaryFast(lookupKey);
      return bytes && new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
    } catch (thrown) {
      throw readError(thrown, `log ${key}`, path);
    }
  }

  #keyAtOrAfter(index: number): number | undefined {
    return this.#firstKey({ start: encodeUint64(index) });
  }

  #firstKey(range: KeyRange, what = 'a log key'): number | undefined {
    const [key] = this.#keys({ ...range, limit: 1 });
    return key === undefined ? undefined : decodeUint64(key, what);
  }

  #keysIn({ first, last }: IndexRange): Uint8Array[] {
    if (first > last) return [];
    return this.#keys({ start: encodeUint64(first), end: encodeUint64(last + 1) });
  }

  #keys(range: KeyRange): Uint8Array[] {
    const { databases, path } = this.#environment;
    try {
      return [...databases.logs.getKeys(range)];
    } catch (thrown) {
      throw readError(thrown, 'the log', path);
    }
  }
}
