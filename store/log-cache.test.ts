import { describe, expect, it } from 'vitest';
import { RaftError } from '../internal/raft-error.ts';
import { ZERO_TIME } from '../internal/time/timestamp.ts';
import { ErrLogNotFound } from '../raft/errors.ts';
import {
  isMonotonicStore,
  isRangeReading,
  isTailReplacing,
  type Log,
  type LogStore,
  LogType,
  type MaybePromise,
} from '../raft/ports/log.ts';
import { CheckedLogs } from '../raft/runtime/log/checked-stores.ts';
import { newInmemStore } from './inmem-store.ts';
import { LogCache, newLogCache } from './log-cache.ts';

function entry(index: number, term = 1): Log {
  return {
    index,
    term,
    type: LogType.LogCommand,
    data: new Uint8Array(10),
    extensions: null,
    appendedAt: ZERO_TIME,
  };
}

function entries(first: number, last: number): Log[] {
  return Array.from({ length: last - first + 1 }, (_, i) => entry(first + i));
}

/** Wraps a store to expose only the required `LogStore` methods. */
function plain(store: LogStore): LogStore {
  return {
    firstIndex: () => store.firstIndex(),
    lastIndex: () => store.lastIndex(),
    getLog: (index) => store.getLog(index),
    storeLog: (log) => store.storeLog(log),
    storeLogs: (logs) => store.storeLogs(logs),
    deleteRange: (min, max) => store.deleteRange(min, max),
  };
}

/** Wraps a store so that each write blocks until the test resolves its gate. */
function gated(store: LogStore): { store: LogStore; gates: PromiseWithResolvers<void>[] } {
  const gates: PromiseWithResolvers<void>[] = [];
  const after = async (write: () => unknown) => {
    const gate = Promise.withResolvers<void>();
    gates.push(gate);
    await gate.promise;
    await write();
  };
  return {
    gates,
    store: {
      ...plain(store),
      storeLogs: (logs) => after(() => store.storeLogs(logs)),
      deleteRange: (min, max) => after(() => store.deleteRange(min, max)),
    },
  };
}

describe('LogCache', () => {
  // Go: TestLogCache
  it('reads through, writes through and evicts deleted entries', async () => {
    const store = newInmemStore();
    const cache = newLogCache(16, store);
    store.storeLogs(entries(1, 32));
    expect(cache.firstIndex()).toBe(1);
    expect(cache.lastIndex()).toBe(32);
    expect(cache.getLog(1)).toMatchObject({ index: 1 });

    await cache.storeLogs(entries(33, 34));
    expect(cache.lastIndex()).toBe(34);
    expect(store.getLog(33)).toMatchObject({ index: 33 });
    expect(store.getLog(34)).toMatchObject({ index: 34 });

    store.deleteRange(33, 34);
    expect(cache.getLog(33)).toMatchObject({ index: 33 });
    expect(cache.getLog(34)).toMatchObject({ index: 34 });
    cache.deleteRange(33, 34);
    expect(() => cache.getLog(33)).toThrow(ErrLogNotFound);
    expect(() => cache.getLog(34)).toThrow(ErrLogNotFound);
  });

  // Go: TestLogCacheWithBackendStoreError, hashicorp/raft#460
  it('does not cache entries that the backing store failed to write', async () => {
    const store = newInmemStore();
    const failing: LogStore = {
      ...plain(store),
      storeLogs: () => {
        throw new Error('some error');
      },
    };
    const cache = newLogCache(16, failing);
    store.storeLogs(entries(1, 4));
    await expect(cache.storeLog(entry(5))).rejects.toThrow(
      'unable to store logs within log store, err: "some error"',
    );
    for (let index = 1; index < 5; index += 1) expect(cache.getLog(index)).toMatchObject({ index });
    expect(() => cache.getLog(5)).toThrow(ErrLogNotFound);
  });

  it('propagates the code and cause of a rejected write', async () => {
    const full = new RaftError('ERR_STORE_FULL', 'no space');
    const failing = { ...plain(newInmemStore()), storeLogs: () => Promise.reject(full) };
    const cache = newLogCache(4, failing);
    await expect(cache.storeLog(entry(1))).rejects.toMatchObject({
      code: 'ERR_STORE_FULL',
      cause: full,
    });
    expect(() => cache.getLog(1)).toThrow(ErrLogNotFound);
  });

  it('requires a positive integer capacity', () => {
    for (const capacity of [0, -1, 1.5, Number.NaN]) {
      expect(() => newLogCache(capacity, newInmemStore())).toThrow('capacity must be positive');
    }
    expect(newLogCache(1, newInmemStore())).toBeInstanceOf(LogCache);
  });

  // Go: TestRaft_LogStoreIsMonotonic
  it('is monotonic only if the backing store is', () => {
    const inmem = newInmemStore();
    expect(isMonotonicStore(newLogCache(1, inmem))).toBe(false);
    const monotonic = { ...plain(inmem), isMonotonic: () => true };
    expect(isMonotonicStore(newLogCache(1, monotonic))).toBe(true);
  });

  it('exposes exactly the optional capabilities of the backing store', () => {
    const extended = newLogCache(4, newInmemStore());
    expect([isTailReplacing(extended), isRangeReading(extended)]).toEqual([true, true]);
    const basic = newLogCache(4, plain(newInmemStore()));
    expect([isTailReplacing(basic), isRangeReading(basic)]).toEqual([false, false]);
  });

  it('serves a fully cached range from memory, and others from the backing store', async () => {
    const store = newInmemStore();
    const cache = newLogCache(4, store);
    await cache.storeLogs(entries(1, 8));
    store.deleteRange(7, 8);
    expect(cache.getLogRange?.(5, 8, 1000)).toHaveLength(4);
    expect(cache.getLogRange?.(5, 9, 25)).toHaveLength(2);
    expect(cache.getLogRange?.(4, 6, 1000)).toHaveLength(3);
    expect(() => cache.getLogRange?.(4, 8, 1000)).toThrow(ErrLogNotFound);
  });

  it('caches writes by reference at index mod capacity, and never caches misses', async () => {
    const store = newInmemStore();
    const cache = newLogCache(4, store);
    const logs = entries(1, 6);
    await cache.storeLogs(logs);
    store.deleteRange(1, 6);
    expect([3, 4, 5, 6].map((index) => cache.getLog(index))).toEqual(logs.slice(2));
    expect(cache.getLog(6, cache.sharedRead)).toBe(logs[5]);
    expect(() => cache.getLog(2)).toThrow(ErrLogNotFound);
    store.storeLog(entry(2));
    expect(cache.getLog(2)).toMatchObject({ index: 2 });
    store.deleteRange(2, 2);
    expect(() => cache.getLog(2)).toThrow(ErrLogNotFound);
    expect([cache.firstIndex(), cache.lastIndex()]).toEqual([0, 0]);
  });

  it('serves only the new entries after replaceTail', async () => {
    const store = newInmemStore();
    const cache = newLogCache(8, store);
    await cache.storeLogs(entries(1, 8));
    await cache.replaceTail?.(5, [entry(5, 2)]);
    store.deleteRange(1, 5);
    expect(cache.getLog(5)).toMatchObject({ term: 2 });
    expect(cache.getLog(4)).toMatchObject({ term: 1 });
    expect(() => cache.getLog(6)).toThrow(ErrLogNotFound);
  });

  it('does not cache a write that was in flight when a deletion started', async () => {
    const { store, gates } = gated(newInmemStore());
    const cache = newLogCache(8, store);
    const written = cache.storeLogs(entries(1, 3));
    const deleted = cache.deleteRange(2, 3);
    for (const gate of gates) gate.resolve();
    await Promise.all([written, deleted]);
    expect(() => cache.getLog(3)).toThrow(ErrLogNotFound);
    expect(cache.lastIndex()).toBe(1);
  });

  it('evicts entries overwritten by a write that overlaps a deletion', async () => {
    const { store, gates } = gated(newInmemStore());
    const cache = newLogCache(8, store);
    const writes: MaybePromise<void>[] = [cache.storeLog(entry(3, 1))];
    gates[0]?.resolve();
    await writes[0];
    writes.push(cache.storeLog(entry(3, 2)), cache.deleteRange(1, 2));
    for (const gate of gates) gate.resolve();
    await Promise.all(writes);
    expect(cache.getLog(3)).toMatchObject({ term: 2 });
  });

  it('caches a write issued after a deletion', async () => {
    const inmem = newInmemStore();
    const { store, gates } = gated(inmem);
    const cache = newLogCache(8, store);
    const writes = [cache.deleteRange(1, 3), cache.storeLogs(entries(1, 3))];
    for (const gate of gates) gate.resolve();
    await Promise.all(writes);
    inmem.deleteRange(1, 3);
    expect(cache.getLog(3)).toMatchObject({ index: 3 });
  });
});

it('does not copy the entries that a node reads, from the cache or from its store', async () => {
  const logs = entries(1, 6);
  const cache = newLogCache(4, newInmemStore());
  await cache.storeLogs(logs);
  const checked = new CheckedLogs(cache);
  for (const log of logs) {
    expect(await checked.getLog(log.index)).toBe(log);
    expect((await checked.getLogRange?.(log.index, 6, 1e6))?.[0]).toBe(log);
  }
});
