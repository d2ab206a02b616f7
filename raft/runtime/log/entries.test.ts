import { describe, expect, it } from 'vitest';
import { ExtendedHookedStore, HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, logOf, turn } from '../../../dev/fixtures/runtime.ts';
import { ErrLogNotFound } from '../../errors.ts';
import type { Log } from '../../ports/log.ts';
import { Entries, sizeOf } from './entries.ts';

function logsOf(first: number, last: number, size = 4) {
  return Array.from({ length: last - first + 1 }, (_, i) => logOf(first + i, 1, size));
}

function indexes(logs: readonly Log[]): number[] {
  return logs.map(({ index }) => index);
}

const ALL = Number.MAX_SAFE_INTEGER;

describe.each([
  ['reads ranges', ExtendedHookedStore],
  ['reads one by one', HookedStore],
])('Entries with a store that %s', (_, Store) => {
  function setUp(stored: number, recent: readonly Log[]) {
    const store = new Store();
    store.inner.storeLogs(logsOf(1, stored));
    const reads: number[] = [];
    store.onRead = (index) => void reads.push(index);
    const entries = new Entries(store);
    entries.append(recent, stored);
    return { store, entries, reads };
  }

  it('reads recent entries from the cache, not the store', async () => {
    const { entries, reads } = setUp(10, logsOf(8, 12));
    expect(indexes(await entries.read(9, 12, ALL))).toEqual([9, 10, 11, 12]);
    expect(reads).toEqual([]);
  });

  it('reads older entries from the store, stopping at the first cached entry', async () => {
    const { entries } = setUp(10, logsOf(8, 12));
    expect(indexes(await entries.read(5, 12, ALL))).toEqual([5, 6, 7]);
    expect(indexes(await entries.read(3, 4, ALL))).toEqual([3, 4]);
  });

  it('reads all entries from the store when the cache is empty', async () => {
    const { entries } = setUp(10, []);
    expect(indexes(await entries.read(2, 10, ALL))).toEqual([2, 3, 4, 5, 6, 7, 8, 9, 10]);
  });

  it('returns as many entries as fit in maxBytes, and at least one', async () => {
    const { entries } = setUp(10, logsOf(8, 12));
    const two = 2 * sizeOf(logOf(1, 1));
    expect(indexes(await entries.read(9, 12, two))).toEqual([9, 10]);
    expect(indexes(await entries.read(9, 12, 1))).toEqual([9]);
    expect(indexes(await entries.read(2, 7, 4))[0]).toBe(2);
    expect((await entries.read(2, 7, 4)).length).toBeLessThan(6);
    expect(await entries.read(2, 7, 0)).toHaveLength(1);
  });

  // The check for another cluster's data compares only what one read returns.
  it('shortens only a scan to save store calls', async () => {
    const { entries } = setUp(200, []);
    expect(await entries.read(1, 200, ALL)).toHaveLength(200);
    expect(await entries.scan(1, 200, ALL)).toHaveLength(entries.readsRanges ? 200 : 64);
  });

  it('returns no entries for an empty range', async () => {
    const { entries } = setUp(10, logsOf(8, 12));
    expect(await entries.read(13, 12, ALL)).toEqual([]);
  });

  it('fails with ErrLogNotFound for a missing entry, whether reads are sync or async', async () => {
    const { entries, store } = setUp(10, []);
    const read = async () => entries.read(9, 11, ALL);
    await expect(read()).rejects.toBe(ErrLogNotFound);
    store.onRead = () => Promise.resolve();
    await expect(read()).rejects.toBe(ErrLogNotFound);
  });

  it('waits for an async read', async () => {
    const { entries, store } = setUp(10, []);
    const gate = new Gate();
    store.onRead = gate.pass;
    let read: number[] = [];
    void Promise.resolve(entries.read(4, 6, ALL)).then((logs) => {
      read = indexes(logs);
    });
    await turn();
    expect(read).toEqual([]);
    gate.open();
    await turn();
    expect(read).toEqual([4, 5, 6]);
  });
});

it('respects maxBytes with an async store that has no range reads', async () => {
  const store = new HookedStore();
  store.inner.storeLogs(logsOf(1, 10));
  store.onRead = () => Promise.resolve();
  const entries = new Entries(store);
  expect(await entries.read(3, 9, 2 * sizeOf(logOf(1, 1)))).toHaveLength(2);
  expect(await entries.read(3, 9, 1)).toHaveLength(1);
});

describe('Entries cache', () => {
  it('reports a miss, not an empty range, on either side of the cached entries', () => {
    const entries = new Entries(new HookedStore());
    entries.append(logsOf(8, 12), 0);
    expect(entries.recent(7, 12, ALL)).toBeUndefined();
    expect(entries.recent(8, 8, ALL)).toEqual(logsOf(8, 8));
    expect(entries.recent(12, 13, ALL)).toEqual(logsOf(12, 12));
    expect(entries.recent(13, 13, ALL)).toBeUndefined();
  });

  it('replaces entries that were overwritten', async () => {
    const entries = new Entries(new HookedStore());
    entries.append(logsOf(1, 5), 0);
    entries.append([logOf(3, 2), logOf(4, 2)], 0);
    const read = await entries.read(1, 9, ALL);
    expect(read.map(({ index, term }) => `${index}@${term}`)).toEqual(['1@1', '2@1', '3@2', '4@2']);
    expect(entries.bytes).toBe(read.reduce((sum, log) => sum + sizeOf(log), 0));
  });

  it('resets after an index gap', async () => {
    const store = new HookedStore();
    const entries = new Entries(store);
    entries.append(logsOf(1, 3), 3);
    entries.append(logsOf(10, 11), 3);
    expect(indexes(await entries.read(10, 11, ALL))).toEqual([10, 11]);
    await expect((async () => entries.read(3, 3, ALL))()).rejects.toBe(ErrLogNotFound);
  });

  it('evicts the oldest entries above the count limit, and reads them from the store', async () => {
    const store = new ExtendedHookedStore();
    const logs = logsOf(1, 20_000);
    store.inner.storeLogs(logs);
    const entries = new Entries(store);
    for (let at = 0; at < logs.length; at += 100) entries.append(logs.slice(at, at + 100), at);
    expect(entries.bytes).toBeLessThanOrEqual(8192 * sizeOf(logOf(1, 1)));
    expect(indexes(await entries.read(1, 2, ALL))).toEqual([1, 2]);
    store.onRead = () => {
      throw new Error('not in memory');
    };
    expect(indexes(await entries.read(19_999, 20_000, ALL))).toEqual([19_999, 20_000]);
    await expect((async () => entries.read(1, 2, ALL))()).rejects.toThrow('not in memory');
  });

  it('evicts the oldest entries above the byte limit', () => {
    const entries = new Entries(new HookedStore());
    const megabyte = 1024 * 1024;
    for (let index = 1; index <= 64; index += 1) {
      entries.append([logOf(index, 1, megabyte)], index);
    }
    expect(entries.bytes).toBeLessThanOrEqual(33 * megabyte);
    expect(entries.bytes).toBeGreaterThan(30 * megabyte);
  });

  it('evicts only the entries that are no longer needed', () => {
    const entries = new Entries(new HookedStore());
    const megabyte = 1024 * 1024;
    for (let index = 1; index <= 24; index += 1) {
      entries.append([logOf(index, 1, megabyte)], index, 7);
    }
    const kept = 18 * sizeOf(logOf(1, 1, megabyte));
    expect(entries.bytes).toBe(kept);
    entries.append([logOf(25, 1, megabyte)], 25, 25);
    expect([entries.isInMemory(24), entries.isInMemory(25)]).toEqual([false, true]);
  });

  it('never evicts entries that are not yet durable', async () => {
    const entries = new Entries(new HookedStore());
    entries.append(logsOf(1, 20_000), 0);
    entries.append(logsOf(20_001, 20_002), 5);
    expect(indexes(await entries.read(6, 7, ALL))).toEqual([6, 7]);
    entries.append(logsOf(20_003, 20_003), 20_002);
    expect(entries.bytes).toBe(8192 * sizeOf(logOf(1, 1)));
  });

  it('frees memory when the log is cleared or truncated', () => {
    const entries = new Entries(new HookedStore());
    entries.append(logsOf(1, 10), 0);
    entries.truncateFrom(4);
    expect(entries.bytes).toBe(3 * sizeOf(logOf(1, 1)));
    entries.clear();
    expect(entries.bytes).toBe(0);
  });
});
