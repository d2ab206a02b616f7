/**
 * Stores that need no native module. On disk: `quorate/store/lmdb` and `quorate/store/wal`.
 *
 * @example
 * ```ts
 * import { newInmemStore, newLogCache } from 'quorate/store';
 *
 * const store = newInmemStore();
 * const logs = newLogCache(512, store);
 * ```
 *
 * @packageDocumentation
 */
export {
  InmemCommitTrackingStore,
  InmemStore,
  newInmemCommitTrackingStore,
  newInmemStore,
} from './inmem-store.ts';
export { LogCache, newLogCache } from './log-cache.ts';
export { readConfigJSON, readPeersJSON } from './peers-json.ts';
