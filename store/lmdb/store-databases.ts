import type { BinaryDatabase } from './lmdb-errors.ts';
import { totalPageBytes, treeBytes } from './lmdb-statistics.ts';
import { openRoot } from './open-root.ts';

const BINARY = { encoding: 'binary', keyEncoding: 'binary' } as const;

/** An open data file, and its unnamed database. See `BinaryDatabase` for why it is declared here. */
export interface Root extends BinaryDatabase {
  getKeysCount(range: { readonly limit: number }): number;
  openDB(name: string, options: typeof BINARY): BinaryDatabase;
  batch(queue: () => void): Promise<unknown>;
  /** Writes a data file into the directory `path`, on a pool thread. */
  backup(path: string, compact: boolean): Promise<void>;
  close(): Promise<void>;
}

/** The three databases in a store's data file. */
export interface StoreDatabases {
  readonly root: Root;
  readonly logs: BinaryDatabase;
  readonly values: BinaryDatabase;
}

/** The sizes of a data file's pages. */
export interface PageBytes {
  /** The pages that a compact copy would have. */
  readonly usedBytes: number;
  readonly unusedBytes: number;
}

/** Opens or creates the data file in a directory. The caller must first check that LMDB accepts it. */
export function openStoreRoot(path: string): Promise<Root> {
  return openRoot<Uint8Array, Uint8Array>({ path, noSubdir: false, ...BINARY });
}

/** Opens or creates the named databases. */
export function openDatabases(root: Root): StoreDatabases {
  return { root, logs: root.openDB('logs', BINARY), values: root.openDB('stable', BINARY) };
}

/** Counts every database as used, or a large stable value would make the file shrink forever. */
export function pageBytesOf({ root, logs, values }: StoreDatabases): PageBytes {
  const usedBytes = treeBytes(root) + treeBytes(logs) + treeBytes(values);
  return { usedBytes, unusedBytes: Math.max(0, totalPageBytes(root) - usedBytes) };
}
