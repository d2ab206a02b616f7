/** Reads a store's files without opening the store, which may be in use or corrupt. */

import type { Log } from '../../../index.ts';
import { bytesEqual, utf8ToString } from '../../../internal/bytes.ts';
import { parseRecord, type StableRecord } from '../../../raft/internal.ts';
import { decodeValue, FORMAT_KEY, PageReader } from '../../../store/internal.ts';
import { throwUnlessCorruption } from './findings.ts';
import { blocksOnDisk } from './read-log.ts';

/**
 * Reads a stable record, treating a corrupt one as absent. Throws other errors, such as `EACCES`.
 */
export async function readStoredRecord<T>(
  stores: readonly string[],
  wanted: StableRecord<T>,
): Promise<T> {
  for (const path of stores) {
    let file: PageReader | null = null;
    try {
      file = await PageReader.open(path);
      for await (const { key, record } of file.database('stable', throwUnlessCorruption)) {
        if (!bytesEqual(key, wanted.key)) continue;
        return parseRecord(wanted, decodeValue(key, record, wanted.name));
      }
    } catch (error) {
      throwUnlessCorruption(error);
    } finally {
      await file?.close();
    }
  }
  return wanted.initial;
}

/** Reads the format name from a store's data file; `null` if it has none or it is corrupt. */
export async function readStoredFormat(path: string): Promise<string | null> {
  const file = await PageReader.open(path).catch(throwUnlessCorruption);
  if (!file) return null;
  try {
    for await (const { key, record } of file.root(throwUnlessCorruption)) {
      if (utf8ToString(key) === FORMAT_KEY) return utf8ToString(record);
    }
    return null;
  } finally {
    await file.close();
  }
}

/** Yields the readable entries, oldest first, and calls `failed` for each corrupt record or block. */
export async function* readStoredEntries(
  file: PageReader,
  failed: (error: unknown) => void,
): AsyncGenerator<Log, void> {
  for await (const { read } of blocksOnDisk(file, (_, error) => failed(error))) {
    try {
      yield* read();
    } catch (error) {
      failed(error);
    }
  }
}
