import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { logOf } from '../../dev/fixtures/runtime.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { ErrLogNotFound } from '../../raft/errors.ts';
import type { Log, LogStore, MaybePromise } from '../../raft/ports/log.ts';
import { InmemCommitTrackingStore, InmemStore } from '../../store/inmem-store.ts';
import type { StoreFactory } from './conformance.ts';
import { logStoreConformance } from './log-store.ts';

const none = new Uint8Array();

/** Wraps an `InmemStore`, overriding methods to inject a bug. */
function faulty(change: (store: InmemStore) => Partial<LogStore>): () => LogStore {
  return () => {
    const store = new InmemStore();
    return {
      firstIndex: () => store.firstIndex(),
      lastIndex: () => store.lastIndex(),
      getLog: (index) => store.getLog(index),
      storeLog: (log) => store.storeLog(log),
      storeLogs: (logs) => store.storeLogs(logs),
      deleteRange: (min, max) => store.deleteRange(min, max),
      ...change(store),
    };
  };
}

/** Replaces the tail non-atomically. */
class TornStore extends InmemStore {
  override replaceTail(from: number, logs: readonly Log[]): MaybePromise<void> {
    super.deleteRange(from, Number.MAX_SAFE_INTEGER);
    return nextTurn().then(() => super.storeLogs(logs));
  }
}

/** Writes the new tail without truncating the old one. */
class NonTruncatingStore extends InmemStore {
  override replaceTail(_from: number, logs: readonly Log[]): void {
    super.storeLogs(logs);
  }
}

/** Silently omits missing entries from a range. */
class ShortRangeStore extends InmemStore {
  override getLogRange(first: number, last: number, maxBytes: number): Log[] {
    return super.getLogRange(first, Math.min(last, this.lastIndex()), maxBytes);
  }
}

/** Exposes the commit index as soon as it is staged, and never resets it. */
class EagerCommitStore extends InmemCommitTrackingStore {
  #index = 0;
  override stageCommitIndex(index: number): void {
    this.#index = index;
  }
  override getCommitIndex(): number {
    return this.#index;
  }
}

/** Tracks no indexes. */
class NonTrackingStore extends InmemStore {
  getTrackedIndexes(): number[] {
    return [];
  }
}

/** For each case, a store that violates it and, where possible, no other. */
const faults: Record<string, () => LogStore> = {
  'reports first and last index 0 and no entries when empty': faulty((store) => ({
    firstIndex: () => store.firstIndex() || 1,
  })),
  'reads back entries written by storeLog and storeLogs': faulty((store) => ({
    storeLogs: (logs) => store.storeLogs(logs.slice(0, 1)),
  })),
  'throws the ErrLogNotFound instance for a missing entry': faulty((store) => ({
    getLog(index) {
      if (index >= store.firstIndex() && index <= store.lastIndex()) return store.getLog(index);
      throw new RaftError(ErrLogNotFound.code, ErrLogNotFound.message);
    },
  })),
  'treats an empty batch as a no-op': faulty((store) => ({
    storeLogs(logs) {
      if (logs.length === 0) throw new Error('nothing to store');
      store.storeLogs(logs);
    },
  })),
  'overwrites an existing entry, unless the store is monotonic': faulty((store) => ({
    storeLogs: (logs) => store.storeLogs(logs.filter((log) => log.index > store.lastIndex())),
  })),
  'preserves entry types, null versus empty bytes, nanoseconds and time zones': faulty((store) => ({
    storeLogs: (logs) => store.storeLogs(logs.map((log) => ({ ...log, data: log.data ?? none }))),
  })),
  'lets the caller reuse the array before storeLogs resolves': faulty((store) => ({
    storeLogs: async (logs) => {
      await nextTurn();
      store.storeLogs(logs);
    },
  })),
  'rejects the whole batch if any index or term is invalid': faulty((store) => ({
    storeLogs(logs) {
      for (const log of logs) store.storeLog(log);
    },
  })),
  'stores a large entry': faulty((store) => ({
    storeLog: (log) => store.storeLog({ ...log, data: log.data?.subarray(0, 65_535) ?? null }),
  })),
  'deletes inclusive ranges: a prefix, a suffix, one entry and the whole log': faulty((store) => ({
    deleteRange: (min, max) => store.deleteRange(min, max - 1),
  })),
  'ignores deleteRange for entries that do not exist': faulty((store) => ({
    deleteRange(min, max) {
      if (max < store.firstIndex() || min > store.lastIndex()) throw ErrLogNotFound;
      store.deleteRange(min, max);
    },
  })),
  'accepts a deleteRange that extends past either end of the log': faulty((store) => ({
    deleteRange(min, max) {
      if (max > store.lastIndex()) throw ErrLogNotFound;
      store.deleteRange(min, max);
    },
  })),
  'allows gaps in the log, unless the store is monotonic': faulty((store) => ({
    storeLogs(logs) {
      const next = store.lastIndex() + 1;
      if (next > 1 && (logs[0]?.index ?? 0) > next) throw new Error('a gap');
      store.storeLogs(logs);
    },
  })),
  'deletes a large prefix in call order with concurrent writes': faulty((store) => ({
    deleteRange: (min, max) => store.deleteRange(min, Math.min(max, min + 1023)),
  })),
  'keeps entries written while a large deleteRange is in progress': faulty((store) => ({
    async deleteRange(min, max) {
      await nextTurn();
      store.deleteRange(min, max);
    },
  })),
  'applies writes in call order, even if they are not awaited': faulty((store) => ({
    async storeLogs(logs) {
      const kept = [...logs];
      await nextTurn();
      store.storeLogs(kept);
    },
  })),
  'replaces a suffix from any index with replaceTail (if supported)': () =>
    new NonTruncatingStore(),
  'applies replaceTail atomically and in call order (if supported)': () => new TornStore(),
  'limits getLogRange to maxBytes but returns at least one entry (if supported)': () =>
    new ShortRangeStore(),
  'stores the commit index with the next write, capped at lastIndex (if supported)': () =>
    new EagerCommitStore(),
  'resets the commit index when its entry is deleted (if supported)': () => new EagerCommitStore(),
  'tracks the indexes of all entries except commands and barriers (if supported)': () =>
    new NonTrackingStore(),
};

/** For each reopen case, a faulty `reopen`. */
const reopenFaults: Record<string, (store: LogStore) => MaybePromise<LogStore>> = {
  'remains empty after reopening': async (store) => {
    if ((await store.lastIndex()) === 0) await store.storeLog(logOf(1, 1));
    return store;
  },
  'retains acknowledged writes after reopening': () => new InmemStore(),
  'retains the commit index after reopening (if supported)': () => new InmemCommitTrackingStore(),
  'retains tracked indexes after reopening (if supported)': () => new NonTrackingStore(),
};

const close = () => {};
const correct: StoreFactory<LogStore> = {
  open: () => new InmemCommitTrackingStore(),
  reopen: (store) => store,
  close,
};

describe('logStoreConformance', () => {
  const names = logStoreConformance(correct).map(({ name }) => name);

  it('has a faulty store for every case', () => {
    expect([...Object.keys(faults), ...Object.keys(reopenFaults)]).toEqual(names);
  });

  it.each(names)('passes a correct store: %s', async (name) => {
    await logStoreConformance(correct)
      .find((one) => one.name === name)
      ?.run();
  });

  it.each(Object.entries(faults))('catches a store that violates: %s', async (name, open) => {
    const found = logStoreConformance({ open, close }).find((one) => one.name === name);
    await expect(found?.run()).rejects.toThrow();
  });

  it.each(Object.entries(reopenFaults))(
    'catches a store that violates: %s',
    async (name, reopen) => {
      const factory = { ...correct, reopen };
      const found = logStoreConformance(factory).find((one) => one.name === name);
      await expect(found?.run()).rejects.toThrow();
    },
  );
});
