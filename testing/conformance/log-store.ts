import { assert } from '../../internal/assert.ts';
import { Timestamp, ZERO_TIME } from '../../internal/time/timestamp.ts';
import { ErrLogNotFound } from '../../raft/errors.ts';
import {
  isCommitTracking,
  isConfigurationTracking,
  isMonotonicStore,
  isRangeReading,
  isTailReplacing,
  type Log,
  type LogStore,
  LogType,
} from '../../raft/ports/log.ts';
import {
  assertSame,
  type Checks,
  type ConformanceCase,
  expectFailure,
  type StoreFactory,
  storeCases,
} from './conformance.ts';
import { assertEntries, assertMissing, entries, entry, NOW } from './log-entries.ts';

const readWriteChecks: Checks<LogStore> = {
  'reports first and last index 0 and no entries when empty': (store) => assertEntries(store, []),

  async 'reads back entries written by storeLog and storeLogs'(store) {
    await store.storeLog(entry(1));
    await store.storeLogs(entries(2, 5));
    await assertEntries(store, entries(1, 5));
    await assertMissing(store, 0);
    await assertMissing(store, 1_000_000);
  },

  async 'throws the ErrLogNotFound instance for a missing entry'(store) {
    await assertMissing(store, 1);
    await store.storeLogs(entries(10, 12));
    await assertMissing(store, 9);
    await assertMissing(store, 13);
  },

  async 'treats an empty batch as a no-op'(store) {
    await store.storeLogs([]);
    await assertEntries(store, []);
  },

  async 'overwrites an existing entry, unless the store is monotonic'(store) {
    if (isMonotonicStore(store)) return;
    await store.storeLogs(entries(1, 3, 1));
    await store.storeLogs(entries(2, 3, 2));
    await assertEntries(store, [entry(1, 1), ...entries(2, 3, 2)]);
  },

  async 'preserves entry types, null versus empty bytes, nanoseconds and time zones'(store) {
    const times = [ZERO_TIME, NOW, new Timestamp(-1, 999_999_999), new Timestamp(5, 1, -12_600)];
    const bodies = [null, new Uint8Array(0), Uint8Array.of(0, 255, 128)];
    const logs = Object.values(LogType).flatMap((type, i) =>
      bodies.map((body, j) => ({
        index: i * bodies.length + j + 1,
        term: Number.MAX_SAFE_INTEGER - i,
        type,
        data: body,
        extensions: bodies[(j + i) % bodies.length] ?? null,
        appendedAt: times[(i + j) % times.length] ?? NOW,
      })),
    );
    await store.storeLogs(logs);
    await assertEntries(store, logs);
  },

  async 'lets the caller reuse the array before storeLogs resolves'(store) {
    const batch = entries(1, 3);
    const write = store.storeLogs(batch);
    batch.length = 0;
    await write;
    await assertEntries(store, entries(1, 3));
  },

  async 'rejects the whole batch if any index or term is invalid'(store) {
    await store.storeLog(entry(1));
    for (const bad of [Number.NaN, 2.5, -1, 2 ** 53]) {
      for (const wrong of [
        { ...entry(3), index: bad },
        { ...entry(3), term: bad },
      ]) {
        await expectFailure(`an entry with ${bad}`, () => store.storeLogs([entry(2), wrong]));
      }
    }
    await assertEntries(store, [entry(1)]);
  },

  async 'stores a large entry'(store) {
    const data = Uint8Array.from({ length: 300_000 }, (_, i) => i % 251);
    await store.storeLog({ ...entry(1), data });
    await assertEntries(store, [{ ...entry(1), data }]);
  },
};

const deleteChecks: Checks<LogStore> = {
  async 'deletes inclusive ranges: a prefix, a suffix, one entry and the whole log'(store) {
    await store.storeLogs(entries(1, 20));
    await store.deleteRange(1, 5);
    await assertEntries(store, entries(6, 20));
    await store.deleteRange(15, 20);
    await assertEntries(store, entries(6, 14));
    await store.deleteRange(6, 6);
    await assertEntries(store, entries(7, 14));
    await store.deleteRange(7, 14);
    await assertEntries(store, []);
    await store.storeLogs(entries(100, 101));
    await assertEntries(store, entries(100, 101));
  },

  async 'ignores deleteRange for entries that do not exist'(store) {
    await store.deleteRange(0, 0);
    await store.deleteRange(1, 10);
    await assertEntries(store, []);
    await store.storeLogs(entries(5, 6));
    await store.deleteRange(1, 4);
    await store.deleteRange(7, 9);
    await store.deleteRange(6, 5);
    await assertEntries(store, entries(5, 6));
  },

  async 'accepts a deleteRange that extends past either end of the log'(store) {
    await store.storeLogs(entries(5, 9));
    await store.deleteRange(0, 6);
    await assertEntries(store, entries(7, 9));
    await store.deleteRange(8, Number.MAX_SAFE_INTEGER);
    await assertEntries(store, entries(7, 7));
    await store.deleteRange(0, Number.MAX_SAFE_INTEGER);
    await assertEntries(store, []);
  },

  async 'allows gaps in the log, unless the store is monotonic'(store) {
    if (isMonotonicStore(store)) return;
    const far = 2 ** 40;
    await store.storeLogs(entries(1, 3));
    await store.storeLogs(entries(far, far + 2));
    assertSame('firstIndex', await store.firstIndex(), 1);
    assertSame('lastIndex', await store.lastIndex(), far + 2);
    await assertMissing(store, 4);
    await assertMissing(store, far - 1);
    await store.deleteRange(1, 10);
    await assertEntries(store, entries(far, far + 2));
    await store.storeLogs(entries(20, 21));
    await store.deleteRange(far, far + 2);
    await assertEntries(store, entries(20, 21));
  },

  async 'deletes a large prefix in call order with concurrent writes'(store) {
    await store.storeLogs(entries(1, 5000));
    const calls = [store.deleteRange(1, 4000)];
    for (let index = 5001; index <= 5010; index += 1) calls.push(store.storeLog(entry(index)));
    calls.push(store.deleteRange(4001, 4990), store.deleteRange(5005, 5010));
    await Promise.all(calls);
    await assertEntries(store, entries(4991, 5004));
  },

  async 'keeps entries written while a large deleteRange is in progress'(store) {
    if (isMonotonicStore(store)) return;
    await store.storeLogs(entries(1, 5000));
    await Promise.all([store.deleteRange(1, 4990), store.storeLogs(entries(4980, 4985, 2))]);
    await assertEntries(store, [...entries(4980, 4985, 2), ...entries(4991, 5000)]);
  },

  async 'applies writes in call order, even if they are not awaited'(store) {
    const calls = [];
    for (let term = 1; term <= 20; term += 1) {
      if (isMonotonicStore(store)) calls.push(store.deleteRange(1, 10));
      calls.push(store.storeLogs(entries(1, 10, term)));
      calls.push(store.deleteRange(5, 10));
      calls.push(store.storeLog(entry(5, term)));
    }
    await Promise.all(calls);
    await assertEntries(store, entries(1, 5, 20));
  },
};

const extensionChecks: Checks<LogStore> = {
  async 'replaces a suffix from any index with replaceTail (if supported)'(store) {
    if (!isTailReplacing(store)) return;
    await store.storeLogs(entries(1, 10, 1));
    await store.replaceTail(6, entries(6, 7, 2));
    await assertEntries(store, [...entries(1, 5, 1), ...entries(6, 7, 2)]);
    await store.replaceTail(8, entries(8, 9, 3));
    await assertEntries(store, [...entries(1, 5, 1), ...entries(6, 7, 2), ...entries(8, 9, 3)]);
    await store.replaceTail(1, entries(1, 2, 4));
    await assertEntries(store, entries(1, 2, 4));
    await store.replaceTail(2, []);
    await assertEntries(store, entries(1, 1, 4));
    await store.replaceTail(1, []);
    await assertEntries(store, []);
    await store.replaceTail(3, entries(3, 4, 5));
    await assertEntries(store, entries(3, 4, 5));
  },

  async 'applies replaceTail atomically and in call order (if supported)'(store) {
    if (!isTailReplacing(store)) return;
    await store.storeLogs(entries(1, 8, 1));
    const calls = [];
    for (let term = 2; term <= 10; term += 1) {
      calls.push(store.replaceTail(4, entries(4, 3 + term, term)));
      calls.push(store.storeLog(entry(4 + term, term)));
    }
    let pending = true;
    const writes = Promise.all(calls).finally(() => {
      pending = false;
    });
    while (pending) {
      assertSame('term of the untouched entry 3', (await store.getLog(3)).term, 1);
      const head = await store.getLog(4);
      const second = await store.getLog(5);
      assert(second.term >= head.term, `terms decrease from ${head.term} to ${second.term} at 5`);
      await new Promise((resolve) => setTimeout(resolve, 0));
    }
    await writes;
    await assertEntries(store, [...entries(1, 3, 1), ...entries(4, 14, 10)]);
  },

  async 'limits getLogRange to maxBytes but returns at least one entry (if supported)'(store) {
    if (!isRangeReading(store)) return;
    const logs = entries(1, 9).map((log) => ({ ...log, data: new Uint8Array(100) }));
    await store.storeLogs(logs);
    const cases = [
      { maxBytes: 1_000_000, length: 5 },
      { maxBytes: 500, length: 5 },
      { maxBytes: 499, length: 4 },
      { maxBytes: 1, length: 1 },
      { maxBytes: 0, length: 1 },
    ];
    for (const { maxBytes, length } of cases) {
      const read = await store.getLogRange(3, 7, maxBytes);
      assertSame(`entries in ${maxBytes} bytes`, read.length, length);
      for (const [i, log] of read.entries()) assertSame('index', log.index, 3 + i);
    }
    const beyond = await expectFailure('getLogRange', () => store.getLogRange(8, 10, 10_000));
    assertSame('a range beyond the end fails with', beyond, ErrLogNotFound);
  },

  async 'stores the commit index with the next write, capped at lastIndex (if supported)'(store) {
    if (!isCommitTracking(store)) return;
    const assertCommitted = async (expected: number): Promise<void> =>
      assertSame('getCommitIndex', await store.getCommitIndex(), expected);
    await assertCommitted(0);
    store.stageCommitIndex(2);
    await assertCommitted(0);
    await store.storeLogs(entries(1, 3));
    await assertCommitted(2);
    store.stageCommitIndex(9);
    await assertCommitted(2);
    await store.storeLog(entry(4));
    await assertCommitted(4);
    await store.storeLog(entry(5));
    await assertCommitted(4);
  },

  async 'resets the commit index when its entry is deleted (if supported)'(store) {
    if (!isCommitTracking(store)) return;
    await store.storeLogs(entries(1, 9));
    store.stageCommitIndex(6);
    const calls = [store.storeLog(entry(10)), store.deleteRange(1, 10)];
    calls.push(store.storeLogs(entries(1, 8, 2)));
    await Promise.all(calls);
    assertSame('getCommitIndex', await store.getCommitIndex(), 0);
  },

  async 'tracks the indexes of all entries except commands and barriers (if supported)'(store) {
    if (!isConfigurationTracking(store)) return;
    const types = Object.values(LogType);
    const logs = entries(0, 17).map((log, at) => ({ ...log, type: types[at % 6] ?? 0 }));
    await store.storeLogs(logs.slice(1, 9));
    await store.storeLogs(logs.slice(9));
    await store.deleteRange(1, 3);
    await store.deleteRange(16, 17);
    const expected = '5,7,8,9,11,13,14,15';
    assertSame('getTrackedIndexes', String(await store.getTrackedIndexes()), expected);
    if (!isTailReplacing(store)) return;
    await store.replaceTail(8, entries(8, 9, 2));
    assertSame('after replaceTail', String(await store.getTrackedIndexes()), '5,7');
  },
};

const NON_SAFETY_CASES = ['rejects the whole batch if any index or term is invalid'];

/** Returns conformance tests for a `LogStore`. Run each case as its own test, in any runner. */
export function logStoreConformance(factory: StoreFactory<LogStore>): ConformanceCase[] {
  const cases = storeCases(
    factory,
    { ...readWriteChecks, ...deleteChecks, ...extensionChecks },
    NON_SAFETY_CASES,
  );
  const { reopen } = factory;
  if (reopen === undefined) return cases;
  return [...cases, ...reopenCases(factory, reopen)];
}

function reopenCases(
  factory: StoreFactory<LogStore>,
  reopen: (store: LogStore) => LogStore | Promise<LogStore>,
): ConformanceCase[] {
  async function checkAfterReopen(
    prepare: (store: LogStore) => Promise<void>,
    expected: readonly Log[],
  ) {
    const before = await factory.open();
    await prepare(before);
    const store = await reopen(before);
    try {
      await assertEntries(store, expected);
      const next = (expected.at(-1)?.index ?? 0) + 1;
      await store.storeLog(entry(next, 9));
      await assertEntries(store, [...expected, entry(next, 9)]);
    } finally {
      await factory.close(store);
    }
  }
  const checks = {
    'remains empty after reopening': () => checkAfterReopen(async () => {}, []),

    'retains acknowledged writes after reopening': () =>
      checkAfterReopen(
        async (store) => {
          await store.storeLogs(entries(1, 2000));
          await store.deleteRange(1, 1500);
          await store.deleteRange(1991, 2000);
          if (isTailReplacing(store)) await store.replaceTail(1985, entries(1985, 1990, 1));
        },
        entries(1501, 1990),
      ),

    'retains the commit index after reopening (if supported)': async () => {
      const before = await factory.open();
      const isTracking = isCommitTracking(before);
      if (isTracking) before.stageCommitIndex(3);
      await before.storeLogs(entries(1, 5));
      const store = await reopen(before);
      const committed = isCommitTracking(store) ? await store.getCommitIndex() : 0;
      await factory.close(store);
      assertSame('getCommitIndex', committed, isTracking ? 3 : 0);
    },

    'retains tracked indexes after reopening (if supported)': async () => {
      const before = await factory.open();
      await before.storeLogs(entries(1, 3).map((log) => ({ ...log, type: LogType.LogNoop })));
      await before.deleteRange(1, 1);
      await before.storeLog(entry(4));
      const store = await reopen(before);
      const tracked = isConfigurationTracking(store) ? await store.getTrackedIndexes() : [2, 3];
      await factory.close(store);
      assertSame('getTrackedIndexes', String(tracked), '2,3');
    },
  };
  return Object.entries(checks).map(([name, run]) => ({ name, requiredForSafety: true, run }));
}
