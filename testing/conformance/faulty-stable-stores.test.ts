import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { utf8, utf8ToString } from '../../internal/bytes.ts';
import type { StableStore, StableWrite } from '../../raft/ports/stable.ts';
import { InmemStore } from '../../store/inmem-store.ts';
import type { StoreFactory } from './conformance.ts';
import { stableStoreConformance } from './stable-store.ts';

/** Wraps an `InmemStore`, overriding methods to inject a bug. */
function faulty(change: (store: InmemStore) => Partial<StableStore>): () => StableStore {
  return () => {
    const store = new InmemStore();
    return {
      set: (key, value) => store.set(key, value),
      get: (key) => store.get(key),
      setUint64: (key, value) => store.setUint64(key, value),
      getUint64: (key) => store.getUint64(key),
      ...change(store),
    };
  };
}

/** Applies `setMany` non-atomically, stopping at the first invalid write. */
class TornStore extends InmemStore {
  override setMany(writes: readonly StableWrite[]): void {
    for (const write of writes) super.setMany([write]);
  }
}

/** Stores and returns buffers without copying them. */
function aliasingStore(): StableStore {
  const values = new Map<string, Uint8Array>();
  return {
    ...faulty(() => ({}))(),
    set: (key, value) => {
      values.set(utf8ToString(key), value);
    },
    get: (key) => values.get(utf8ToString(key)) ?? new Uint8Array(),
  };
}

const faults: Record<string, () => StableStore> = {
  'returns a zero value or throws "not found" for a missing key': faulty((store) => ({
    get(key) {
      try {
        return store.get(key);
      } catch {
        throw new Error('no such key');
      }
    },
  })),
  'reads back the latest value, including binary and empty values': faulty((store) => ({
    set: (key, value) => store.set(key, utf8(utf8ToString(value))),
  })),
  'stores integers from 0 to 2^53-1 and rejects other numbers': faulty((store) => ({
    setUint64: (key, value) => store.setUint64(key, value >= 2 ** 53 ? 2 ** 53 - 1 : value),
  })),
  'compares keys bytewise, even if they are not valid UTF-8': faulty((store) => ({
    set: (key, value) => store.set(utf8(utf8ToString(key)), value),
    get: (key) => store.get(utf8(utf8ToString(key))),
  })),
  'copies the buffers passed to set and returned by get': aliasingStore,
  'applies writes in call order, even if they are not awaited': faulty((store) => ({
    async setUint64(key, value) {
      if (value === 49) await nextTurn();
      store.setUint64(key, value);
    },
  })),
  'applies setMany atomically (if supported)': () => new TornStore(),
};

const close = () => {};
const correct: StoreFactory<StableStore> = {
  open: () => new InmemStore(),
  reopen: (store) => store,
  close,
};
const nonDurable: StoreFactory<StableStore> = { ...correct, reopen: () => new InmemStore() };
const reopenCase = 'retains acknowledged writes after reopening';

describe('stableStoreConformance', () => {
  const cases = stableStoreConformance(correct);

  it('has a faulty store for every case', () => {
    expect([...Object.keys(faults), reopenCase]).toEqual(cases.map(({ name }) => name));
  });

  it.each(cases.map(({ name, run }) => [name, run] as const))(
    'passes a correct store: %s',
    (_name, run) => run(),
  );

  it.each(Object.entries(faults))('catches a store that violates: %s', async (name, open) => {
    const found = stableStoreConformance({ open, close }).find((one) => one.name === name);
    await expect(found?.run()).rejects.toThrow();
  });

  it(`catches a store that violates: ${reopenCase}`, async () => {
    const found = stableStoreConformance(nonDurable).find(({ name }) => name === reopenCase);
    await expect(found?.run()).rejects.toThrow();
  });
});
