/** Reads a store's files without opening the store, which may be in use or corrupt. */

import type { Log } from '../../../index.ts';
import { asError, parseRecord, type StableRecord } from '../../../raft/internal.ts';
import { StoreReader, throwUnlessCorruption } from '../../../store/internal.ts';

/**
 * Reads a stable record, treating a corrupt one as absent. Throws other errors, such as `EACCES`.
 */
export async function readStoredRecord<T>(
  stores: readonly string[],
  wanted: StableRecord<T>,
): Promise<T> {
  for (const path of stores) {
    const store = await StoreReader.open(path);
    try {
      for await (const { name, read } of store?.values() ?? []) {
        if (name === wanted.name) return parseRecord(wanted, read());
      }
    } catch (error) {
      throwUnlessCorruption(error);
    } finally {
      await store?.close();
    }
  }
  return wanted.initial;
}

/** Reads the format name from a store's data file; `null` if it has none or it is corrupt. */
export async function readStoredFormat(path: string): Promise<string | null> {
  const store = await StoreReader.open(path);
  return (await store?.format().finally(() => store.close())) || null;
}

/**
 * Yields the readable entries, oldest first, and calls `onCorruption` for each corrupt record or
 * block. Throws other errors. Returns whether the store changed while it was read.
 */
export async function* readStoredEntries(
  path: string,
  onCorruption: (error: Error) => void = () => {},
): AsyncGenerator<Log, boolean> {
  const store = await StoreReader.open(path, ({ error }) => onCorruption(error));
  if (store === null) return false;
  try {
    for await (const { read } of store.blocks()) {
      try {
        yield* read();
      } catch (error) {
        throwUnlessCorruption(error);
        onCorruption(asError(error));
      }
    }
    return await store.hasChanged();
  } finally {
    await store.close();
  }
}
