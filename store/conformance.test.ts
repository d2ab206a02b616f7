import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, describe, it } from 'vitest';
import { logOwnership, valueOwnership } from '../dev/fixtures/ownership.ts';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import type { LogStore } from '../raft/ports/log.ts';
import type { StableStore } from '../raft/ports/stable.ts';
import type { StoreFactory } from '../testing/conformance/conformance.ts';
import { logStoreConformance } from '../testing/conformance/log-store.ts';
import { stableStoreConformance } from '../testing/conformance/stable-store.ts';
import { MockMonotonicLogStore } from '../testing/kit/mock-monotonic-log-store.ts';
import { newInmemCommitTrackingStore, newInmemStore } from './inmem-store.ts';
import { type LMDBStore, newLMDBStore } from './lmdb/index.ts';
import { newLogCache } from './log-cache.ts';
import { newWALStore, type WALStore } from './wal/index.ts';

const baseDirectory = await temporaryDirectory(afterAll);
const storePaths = new Map<LogStore, string>();

/** Returns a factory that opens each on-disk store in a fresh directory. */
function onDisk<S extends LMDBStore | WALStore>(
  openAt: (options: { path: string }) => Promise<S>,
): StoreFactory<S> {
  const open = async (path: string): Promise<S> => {
    const store = await openAt({ path });
    storePaths.set(store, path);
    return store;
  };
  return {
    open: async () => open(await mkdtemp(join(baseDirectory, 'store-'))),
    async reopen(store) {
      await store.close();
      return open(storePaths.get(store) ?? '');
    },
    close: (store) => store.close(),
  };
}

const inmem = { open: newInmemStore, close: () => {} };
const tracking = { open: newInmemCommitTrackingStore, close: () => {} };
const lmdb = onDisk(newLMDBStore);
const wal = onDisk(newWALStore);

/** A cache smaller than the logs of the suite, so that hits and misses both occur. */
function cached(factory: StoreFactory<LogStore>): StoreFactory<LogStore> {
  const backingStores = new Map<LogStore, LogStore>();
  const wrap = (store: LogStore) => {
    const cache = newLogCache(8, store);
    backingStores.set(cache, store);
    return cache;
  };
  const storeOf = (cache: LogStore) => {
    const store = backingStores.get(cache);
    if (store === undefined) throw new Error('the cache was not created by this factory');
    return store;
  };
  const { reopen } = factory;
  return {
    open: async () => wrap(await factory.open()),
    close: (cache) => factory.close(storeOf(cache)),
    ...(reopen && { reopen: async (cache: LogStore) => wrap(await reopen(storeOf(cache))) }),
  };
}

/** A store with no optional capabilities, like most third-party stores. */
const monotonic: StoreFactory<LogStore> = {
  open: () => new MockMonotonicLogStore(newInmemStore()),
  close: () => {},
};

const logStores: Record<string, StoreFactory<LogStore>> = {
  InmemStore: inmem,
  InmemCommitTrackingStore: tracking,
  LMDBStore: lmdb,
  WALStore: wal,
  'LogCache over InmemStore': cached(inmem),
  'LogCache over LMDBStore': cached(lmdb),
  'LogCache over InmemCommitTrackingStore': cached(tracking),
  'LogCache over a monotonic store': cached(monotonic),
};

const stableStores: Record<string, StoreFactory<StableStore>> = {
  InmemStore: inmem,
  LMDBStore: lmdb,
  WALStore: wal,
};

for (const [suite, factory] of Object.entries(logStores)) {
  describe(`${suite} as a log store`, () => {
    const cases = [...logStoreConformance(factory), logOwnership(factory)];
    for (const { name, run } of cases) it(name, run);
  });
}

for (const [suite, factory] of Object.entries(stableStores)) {
  describe(`${suite} as a stable store`, () => {
    const cases = [...stableStoreConformance(factory), valueOwnership(factory)];
    for (const { name, run } of cases) it(name, run);
  });
}
