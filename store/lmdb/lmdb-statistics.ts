/** Reads lmdb-js's loosely typed statistics. */
import type { BinaryDatabase } from './lmdb-errors.ts';

type Measured = Pick<BinaryDatabase, 'getStats'>;

const PAGE_KINDS = ['treeBranchPageCount', 'treeLeafPageCount', 'overflowPages'];

/** Reads a numeric field. */
export function readStatistic(stats: object, name: string): number {
  const value: unknown = Reflect.get(stats, name);
  if (typeof value !== 'number') throw new TypeError(`lmdb statistics do not include ${name}`);
  return value;
}

/** Returns the total size of the environment's pages. */
export function totalPageBytes(root: Measured): number {
  const stats = root.getStats();
  return (readStatistic(stats, 'lastPageNumber') + 1) * readStatistic(stats, 'pageSize');
}

/** Returns the size of one database's pages. */
export function treeBytes(database: Measured): number {
  const stats = database.getStats();
  const pages = PAGE_KINDS.reduce((sum, kind) => sum + readStatistic(stats, kind), 0);
  return pages * readStatistic(stats, 'pageSize');
}

/**
 * Reads the last transaction ID from the data file's meta pages. `getStats()` also calls the
 * undeclared `env.info()`, but adds a read transaction, a timer and statistics for three trees.
 */
export function lastTransaction(root: Measured): number {
  return readStatistic(Reflect.get(root, 'env').info(), 'lastTxnId');
}
