import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import { UsageError } from '../command-line.ts';

/** A log store on the disk, as `--store` names it. */
export type StoreName = 'wal' | 'lmdb';

/** Reads the value of `--store`. @throws UsageError */
export function storeNamed(given: string): StoreName {
  if (given === 'wal' || given === 'lmdb') return given;
  throw new UsageError(`--store: expected wal or lmdb, got "${given}"`);
}

/** Opens the log store of a data directory. */
export function openStore(name: StoreName, data: string) {
  return (name === 'wal' ? newWALStore : newLMDBStore)({ path: `${data}/raft` });
}

/** What {@link openStore} opens. */
export type DiskStore = Awaited<ReturnType<typeof openStore>>;
