/**
 * Internals of `snapshot/` that add-ons depend on. Not exported by the package. This module is
 * platform-neutral, and also re-exports public names for browser code, since `index.ts` requires
 * Node.js.
 */

export { newCowMap } from './cow-map.ts';
export { checksumOf, FileSnapshotReader, readMetaFile } from './file/file-snapshot-reader.ts';
export {
  decodeSnapshotMeta,
  encodeSnapshotMeta,
  type StoredSnapshotMeta,
} from './file/snapshot-meta-codec.ts';
export { newestFirst, parseSnapshotName } from './snapshot-name.ts';
