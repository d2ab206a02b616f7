import { describe, expect, it } from 'vitest';
import { ExtendedHookedStore, HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { turn } from '../../../dev/fixtures/runtime.ts';
import { LIMIT_MS, logsOf, newStoreWriter } from '../../../dev/fixtures/store-writer.ts';
import { ErrRaftShutdown } from '../../errors.ts';

describe('StoreWriter bulk deletes', () => {
  const LONG = 20_000;

  /** Makes each delete take 90% of the timeout. */
  function setUpSlow(store: HookedStore) {
    const all = newStoreWriter(store, LONG);
    store.inner.storeLogs(logsOf(1, LONG));
    store.onWrite = (what) =>
      what.startsWith('delete') ? all.time.clock.sleep(LIMIT_MS * 0.9) : undefined;
    return all;
  }

  it('deletes the log in chunks from the end, with a timeout per chunk', async () => {
    const { writer, store, time, failures } = setUpSlow(new ExtendedHookedStore());
    await time.result(writer.dropLog(), 10 * LIMIT_MS);
    expect(failures).toEqual([]);
    expect(store.writes).toEqual([
      'delete 15905-20000',
      'delete 11809-15904',
      'delete 7713-11808',
      'delete 3617-7712',
      'delete 1-3616',
    ]);
    expect(store.lastIndex()).toBe(0);
  });

  it.each([
    ['with replaceTail', new ExtendedHookedStore(), 'replace 100 by 100-100'],
    ['without replaceTail', new HookedStore(), 'store 100-100'],
  ])(
    'truncates in chunks before writing a new leader’s entries to a store %s',
    async (_, slow, end) => {
      const { writer, store, time, failures } = setUpSlow(slow);
      await time.result(writer.replaceTail(100, LONG, logsOf(100, 100, 2)), 10 * LIMIT_MS);
      expect(failures).toEqual([]);
      expect(store.writes[0]).toBe('delete 15905-20000');
      expect(store.writes.at(-1)).toBe(end);
      expect([store.firstIndex(), store.lastIndex(), writer.durableIndex]).toEqual([1, 100, 100]);
    },
  );

  it('skips a gap in one step', async () => {
    const { writer, store } = newStoreWriter();
    store.inner.storeLogs(logsOf(1, 3));
    store.inner.storeLogs(logsOf(1_000_000_000, 1_000_000_001));
    await writer.dropLog();
    expect(store.writes).toHaveLength(2);
  });

  it('rejects if a chunk times out or the node stops', async () => {
    const { writer, store, time, failures } = setUpSlow(new ExtendedHookedStore());
    let deletes = 0;
    store.onWrite = () => {
      deletes += 1;
      return deletes === 3 ? time.clock.sleep(2 * LIMIT_MS) : undefined;
    };
    await expect(time.result(writer.dropLog(), 10 * LIMIT_MS)).rejects.toThrow('dropLog timed out');
    await time.pass(2 * LIMIT_MS);
    expect([deletes, failures.length]).toEqual([3, 1]);

    const stopping = setUpSlow(new ExtendedHookedStore());
    const dropped = stopping.writer.dropLog();
    await turn();
    stopping.writer.close(ErrRaftShutdown);
    await expect(stopping.time.result(dropped)).rejects.toEqual(ErrRaftShutdown);
    expect(stopping.store.writes).toHaveLength(1);
  });

  it('rejects if deleteRange leaves the entries in place', async () => {
    const { writer, store } = newStoreWriter();
    store.inner.storeLogs(logsOf(1, 3));
    store.deleteRange = () => undefined;
    await expect(writer.dropLog()).rejects.toThrow('entry 3 still exists after deleteRange()');
  });
});
