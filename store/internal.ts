/**
 * Internals of `store/` that add-ons depend on. Not exported by the package.
 * Requires Node.js.
 */

export {
  checkFile,
  checkFreeSpace,
  checkNoPreviousStore,
  checkStoreVersion,
  DATA_FILE,
  FORMAT_KEY,
  freeBytes,
  hasSegments,
  LOCK_FILE,
  nullIfMissing,
  openerOf,
  RESET_MARKER_FILE,
  STORE_FORMATS,
} from './data-files.ts';
export { DirectoryLock } from './directory-lock.ts';
export { corrupt, decodeRecord, decodeUint64, decodeValue } from './entry-codec.ts';
export {
  countRestarts,
  FAILURE_FILE,
  readFailureFile,
  recordStartupFailure,
} from './failure-file.ts';
export { checkPages } from './lmdb/lmdb-check.ts';
export { openLMDBFile, readStatistic } from './lmdb/lmdb-environment.ts';
export { openError, readError, writeError } from './lmdb/lmdb-errors.ts';
export type { LMDBFile } from './lmdb/lmdb-file.ts';
export { decodeSummary } from './lmdb/log-summary.ts';
export { PageReader } from './lmdb/page-reader.ts';
export { type StoredBlock, storedBlocks } from './lmdb/stored-blocks.ts';
export { LOCK_SUFFIX, listMapFiles, mapFileName, newestMapFile } from './map-files.ts';
export type { SegmentEnd } from './stable-keys.ts';
export { dataBytes } from './store-telemetry.ts';
export {
  checkManifestIsCurrent,
  checkSegmentEnd,
  decodeManifest,
  KEY_SEGMENTS,
  LOG_DIRECTORY,
  type ManifestEntry,
} from './wal/manifest.ts';
export { checksumSeed, frameAt, nextSector, readSegment } from './wal/segment-frame.ts';
export { checkTransaction, readWatermark, WATERMARK_FILE, type Watermark } from './watermark.ts';
