import { readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { bytesEqual, utf8ToString } from '../internal/bytes.ts';
import { nodeFileSystem } from '../internal/files/node-file-system.ts';
import { RaftError } from '../internal/raft-error.ts';
import { asError } from '../raft/errors.ts';
import { throwUnlessCorruption } from './corruption.ts';
import {
  checkNoPreviousStore,
  FORMAT_KEY,
  nullIfMissing,
  openerOf,
  STORE_FORMATS,
} from './data-files.ts';
import { decodeRecord, decodeUint64, decodeValue } from './entry-codec.ts';
import { checkPages } from './lmdb/lmdb-check.ts';
import { PageReader } from './lmdb/page-reader.ts';
import {
  rootRecords,
  type StoredBlock,
  storedBlocks,
  storedCommitIndex,
} from './lmdb/stored-blocks.ts';
import {
  checkManifestIsCurrent,
  decodeManifest,
  KEY_SEGMENT_COUNT,
  KEY_SEGMENTS,
  LOG_DIRECTORY,
} from './wal/manifest.ts';
import { type SegmentEntry, storedEntries } from './wal/stored-entries.ts';
import {
  checkTransaction,
  NO_WATERMARK,
  readWatermark,
  WATERMARK_FILE,
  type Watermark,
} from './watermark.ts';

/** Corruption, or a record from a newer release, that a {@link StoreReader} found and skipped. */
export interface Corruption {
  /** The data file, the watermark or the segment directory. */
  readonly path: string;
  readonly error: Error;
  /** The last affected index, if only log entries are affected. */
  readonly index?: number | undefined;
}

/** A key of the stable store. `read` verifies and returns the value, or throws. */
interface StoredValue {
  readonly name: string;
  read(): Uint8Array;
}

/**
 * Reads the files of a store of either type without opening the store, which may be in use or
 * corrupt. It never writes. Methods pass corruption to the handler and continue, and reject with
 * any other error.
 */
export class StoreReader {
  readonly #file: PageReader;
  readonly #watermark: Watermark;
  readonly #segmentDirectory: string;
  readonly #onCorruption: (found: Corruption) => void;

  private constructor(file: PageReader, mark: Watermark, onCorruption: (one: Corruption) => void) {
    this.#file = file;
    this.#watermark = mark;
    this.#segmentDirectory = join(dirname(file.path), LOG_DIRECTORY);
    this.#onCorruption = onCorruption;
  }

  /** Opens the data file at `path`. Returns `null` if it is unusable, or was never written. */
  static async open(
    path: string,
    onCorruption: (found: Corruption) => void = () => {},
  ): Promise<StoreReader | null> {
    const report = (where: string, error: unknown): null => {
      throwUnlessCorruption(error);
      onCorruption({ path: where, error: asError(error) });
      return null;
    };
    // Read the watermark first: a concurrent writer raises it only after updating the other files.
    const watermark = await readWatermark(dirname(path)).catch(
      (error: unknown) => report(join(dirname(path), WATERMARK_FILE), error) ?? NO_WATERMARK,
    );
    try {
      const sizeBytes = (await stat(path).catch(nullIfMissing))?.size ?? 0;
      if (sizeBytes === 0) await checkNoPreviousStore(dirname(path), watermark);
      // A node killed while creating its store leaves an empty file.
      if ((await stat(path)).size === 0) return null;
      return new StoreReader(await PageReader.open(path), watermark, onCorruption);
    } catch (error) {
      return report(path, error);
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  /** Returns whether a transaction has committed since the data file was opened. */
  hasChanged(): Promise<boolean> {
    return this.#file.hasChanged();
  }

  /**
   * Runs the page checks of startup, and returns the corruption that they find instead of reporting
   * it. Returns `null` if there is none, or if the file has changed.
   */
  async findPageError(): Promise<Error | null> {
    try {
      await checkPages(this.#file);
      return null;
    } catch (error) {
      if (await this.hasChanged()) return null;
      throwUnlessCorruption(error);
      return asError(asError(error).cause ?? error);
    }
  }

  /**
   * Returns the format identifier, and reports an unknown one. Returns `null` if the file has no
   * root records, and `''` if it has some but no identifier.
   */
  async format(): Promise<string | null> {
    const records = await rootRecords(this.#file, this.#reportInDataFile);
    const record = records.get(FORMAT_KEY);
    if (record === undefined) return records.size === 0 ? null : '';
    const found = utf8ToString(record);
    if (openerOf(found) !== null) return found;
    const known = Object.values(STORE_FORMATS).join('" or "');
    const text = `its format is ${JSON.stringify(found)}, expected "${known}"`;
    this.#reportInDataFile(new RaftError('ERR_STORE_CORRUPT', text));
    return found;
  }

  /** Returns the commit index of a log that is kept in LMDB, or 0. */
  async commitIndex(): Promise<number> {
    return (await storedCommitIndex(this.#file).catch(this.#reportInDataFile)) ?? 0;
  }

  /** Yields the keys of the stable store. */
  async *values(): AsyncGenerator<StoredValue, void> {
    for await (const { key, record } of this.#file.database('stable', this.#reportInDataFile)) {
      const name = utf8ToString(key);
      yield { name, read: () => decodeValue(key, record, `stable key ${JSON.stringify(name)}`) };
    }
  }

  /**
   * Yields the log in index order. Each entry in a log segment counts as a block of one entry, and
   * comes with the segment's path and the commit index at the time it was written.
   */
  async *blocks(): AsyncGenerator<
    StoredBlock & Partial<Pick<SegmentEntry, 'path' | 'commitIndex'>>,
    void
  > {
    yield* storedBlocks(this.#file, this.#reportInDataFile);
    for await (const { path, index, record, seed, commitIndex } of this.segmentEntries()) {
      const read = () => [decodeRecord(index, record, seed)];
      yield { path, first: index, last: index, commitIndex, read };
    }
  }

  /** Yields the entries in the log segments. An LMDB store has none. */
  async *segmentEntries(): AsyncGenerator<SegmentEntry, void> {
    const directory = this.#segmentDirectory;
    const report = (error: unknown, index?: number) => this.#report(directory, error, index);
    const manifest = await this.#readValue(KEY_SEGMENTS, 'the segment manifest')
      .then(decodeManifest)
      .catch(this.#reportInDataFile);
    try {
      for (const segment of manifest ?? []) {
        yield* storedEntries(nodeFileSystem, directory, segment, this.#watermark, report);
      }
    } catch (error) {
      report(error);
    }
  }

  /** Reports a data file that is older than the watermark or the log segments. */
  async checkIsNewest(): Promise<void> {
    const { path, meta } = this.#file;
    const directory = this.#segmentDirectory;
    const what = 'the segment count';
    try {
      checkTransaction(path, meta.transaction, this.#watermark.transaction);
      // A corrupt value is left to the caller of `values`.
      const bytes = await this.#readValue(KEY_SEGMENT_COUNT, what).catch(throwUnlessCorruption);
      if (bytes === undefined) return;
      const count = bytes === null ? 0 : decodeUint64(bytes, what);
      const names = await readdir(directory).catch(throwUnlessCorruption);
      await checkManifestIsCurrent(nodeFileSystem, directory, names ?? [], count);
    } catch (error) {
      this.#reportInDataFile(error);
    }
  }

  /** Returns a stable value, or `null` if it is not on a readable page. Throws if it is corrupt. */
  async #readValue(wanted: Uint8Array, what: string): Promise<Uint8Array | null> {
    for await (const { key, record } of this.#file.database('stable', throwUnlessCorruption)) {
      if (bytesEqual(key, wanted)) return decodeValue(key, record, what);
    }
    return null;
  }

  #report(path: string, error: unknown, index?: number): undefined {
    throwUnlessCorruption(error);
    this.#onCorruption({ path, error: asError(error), index });
  }

  readonly #reportInDataFile = (error: unknown) => this.#report(this.#file.path, error);
}
