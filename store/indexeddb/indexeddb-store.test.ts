import 'fake-indexeddb/auto';
import { forceCloseDatabase, IDBDatabase, IDBFactory, IDBObjectStore } from 'fake-indexeddb';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { hideDefaultLog } from '../../dev/fixtures/hide-log.ts';
import { TabLocks } from '../../dev/fixtures/indexeddb/tab.ts';
import { utf8, utf8ToString } from '../../internal/bytes.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { Configuration } from '../../raft/configuration.ts';
import { ErrLogNotFound } from '../../raft/errors.ts';
import { type Log, LogType } from '../../raft/ports/log.ts';
import { KEY_CURRENT_TERM } from '../../raft/ports/stable.ts';
import { addressTransport } from '../../testing/conformance/snapshot-store.ts';
import { allBytes } from '../../testing/kit/all-bytes.ts';
import { Database } from './database.ts';
import { type IndexedDBStore, newIndexedDBStore } from './index.ts';

const name = 'test';
let locks = new TabLocks();
let timeout = new AbortController();

hideDefaultLog();

beforeEach(() => {
  locks = new TabLocks();
  timeout = new AbortController();
  vi.stubGlobal('indexedDB', new IDBFactory());
  vi.stubGlobal('navigator', { locks });
  vi.stubGlobal('location', { href: 'https://example.org/game?token=1#2' });
  vi.spyOn(AbortSignal, 'timeout').mockImplementation(() => timeout.signal);
});
afterEach(() => {
  vi.restoreAllMocks();
});

const open = (): Promise<IndexedDBStore> => newIndexedDBStore({ name });

/** Opens the store after the tab that had it open was closed without warning. */
function openAfterTabClosed(): Promise<IndexedDBStore> {
  locks.closeTabs();
  return open();
}

function entries(first: number, last: number): Log[] {
  return Array.from({ length: last - first + 1 }, (_, i) => ({
    index: first + i,
    term: 1,
    type: LogType.LogCommand,
    data: utf8('x'),
    extensions: null,
    appendedAt: ZERO_TIME,
  }));
}

function errorMatching(code: string, text: RegExp) {
  return expect.objectContaining({ code, message: expect.stringMatching(text) });
}

function beginSnapshot({ snapshots }: IndexedDBStore, index = 10) {
  return snapshots.create(1, index, 1, new Configuration([]), 1, addressTransport);
}

/** Returns the keys of all stored file blocks. */
async function storedBlocks(): Promise<string[]> {
  locks.closeTabs();
  const database = await Database.open(name);
  const keys = await database.read('blocks', (store) => store.getAllKeys());
  await database.close();
  return keys.map(String);
}

/** Makes transactions fail at commit, after all of their requests have succeeded. */
function failAtCommit(error: string) {
  const { put } = IDBObjectStore.prototype;
  let last: unknown;
  const spy = vi.spyOn(IDBObjectStore.prototype, 'put');
  return spy.mockImplementation(function (this: IDBObjectStore, value, key) {
    const request = put.call(this, value, key);
    last = request;
    request.addEventListener('success', () => {
      const { transaction } = request;
      if (request !== last || transaction === null) return;
      // fake-indexeddb's internal hook for aborting with a specific error.
      Reflect.apply(Reflect.get(transaction, '_abort'), transaction, [error]);
    });
    return request;
  });
}

describe('IndexedDBStore locking', () => {
  it("rejects a second open and reports the lock holder's URL", async () => {
    const first = await open();
    const second = open();
    await expect.poll(() => AbortSignal.timeout).toHaveBeenCalledTimes(2);
    timeout.abort();
    await expect(second).rejects.toEqual(
      errorMatching(
        'ERR_STORE_LOCKED',
        /another tab or Web Worker .*: https:..example.org.game since 2/,
      ),
    );
    await first.storeLogs(entries(1, 1));
    await first.close();
  });

  it('opens once the tab holding the lock closes, as on a reload', async () => {
    await open();
    const second = open();
    await expect.poll(() => AbortSignal.timeout).toHaveBeenCalledTimes(2);
    locks.closeTabs();
    await (await second).close();
  });

  it("lets the newer tab take over and fails the older tab's writes without Web Locks", async () => {
    vi.stubGlobal('navigator', {});
    const first = await open();
    await first.storeLogs(entries(1, 3));
    const second = await open();
    await expect(first.storeLogs(entries(4, 5))).rejects.toEqual(
      errorMatching(
        'ERR_STORE_LOCKED',
        /store at indexeddb:test: another tab or Web Worker has opened it: https/,
      ),
    );
    await expect(first.setUint64(KEY_CURRENT_TERM, 7)).rejects.toEqual(
      errorMatching('ERR_STORE_FAILED', /another tab/),
    );
    await second.storeLogs(entries(4, 4));
    await second.close();
    const third = await open();
    expect([third.firstIndex(), third.lastIndex()]).toEqual([1, 4]);
    expect(third.getUint64(KEY_CURRENT_TERM)).toBe(0);
    await third.close();
  });
});

describe('IndexedDBStore write failures', () => {
  it.each([
    ['QuotaExceededError', 'ERR_STORE_FULL', /quota exceeded/],
    ['UnknownError', 'ERR_STORE_WRITE', /UnknownError/],
  ])('rolls back a transaction that fails at commit with %s', async (error, code, text) => {
    const store = await open();
    await store.storeLogs(entries(1, 3));
    const failure = failAtCommit(error);
    await expect(store.storeLogs(entries(4, 5))).rejects.toEqual(errorMatching(code, text));
    failure.mockRestore();
    expect(store.lastIndex()).toBe(3);
    await expect(store.storeLogs(entries(4, 5))).rejects.toEqual(
      errorMatching('ERR_STORE_FAILED', text),
    );
    const reopened = await openAfterTabClosed();
    expect(reopened.lastIndex()).toBe(3);
    await reopened.close();
  });

  it('reports that the browser closed the database', async () => {
    const transaction = vi.spyOn(IDBDatabase.prototype, 'transaction');
    const store = await open();
    for (const connection of transaction.mock.contexts) {
      Reflect.apply(forceCloseDatabase, null, [connection]);
    }
    const text = /browser closed the database because its data was deleted/;
    await expect(store.storeLogs(entries(1, 1))).rejects.toEqual(
      errorMatching('ERR_STORE_WRITE', text),
    );
    await store.close();
    await expect(store.storeLogs(entries(1, 1))).rejects.toEqual(
      errorMatching('ERR_STORE_CLOSED', /closed/),
    );
    const reopened = await open();
    await reopened.storeLogs(entries(1, 1));
    await reopened.close();
  });
});

describe('newIndexedDBStore', () => {
  it.each([
    [2, 'ERR_STORE_VERSION', /newer release or another program/],
    [1, 'ERR_STORE_FORMAT', /another program/],
  ])(
    'rejects a foreign database of version %i and leaves it unchanged',
    async (version, code, text) => {
      const factory = new IDBFactory();
      vi.stubGlobal('indexedDB', factory);
      const request = factory.open(name, version);
      await new Promise((resolve) => {
        request.onsuccess = resolve;
      });
      request.result.close();
      await expect(open()).rejects.toEqual(errorMatching(code, text));
      // The failed attempt must have released the lock.
      await expect(open()).rejects.toEqual(errorMatching(code, text));
    },
  );

  it('rejects if the name is empty or IndexedDB is unavailable', async () => {
    await expect(newIndexedDBStore({ name: '' })).rejects.toEqual(
      errorMatching('ERR_INVALID_ARGUMENT', /name/),
    );
    vi.stubGlobal('indexedDB', undefined);
    await expect(open()).rejects.toEqual(errorMatching('ERR_STORE_OPEN', /undefined/));
  });
});

describe('IndexedDBStore log', () => {
  it('rejects writes that would create a gap, leaving the log unchanged', async () => {
    const store = await open();
    await store.storeLogs(entries(5, 9));
    const invalid = errorMatching('ERR_INVALID_ARGUMENT', /./);
    await expect(store.storeLogs(entries(11, 12))).rejects.toEqual(invalid);
    await expect(store.deleteRange(6, 7)).rejects.toEqual(invalid);
    await store.storeLogs(entries(10, 10));
    expect([store.firstIndex(), store.lastIndex()]).toEqual([5, 10]);
    await store.close();
  });

  it('reports ErrLogNotFound, not corruption, if entries are deleted during a read', async () => {
    const store = await open();
    await store.storeLogs(entries(1, 9));
    const { delete: remove } = IDBObjectStore.prototype;
    let reading: Promise<void> | null = null;
    vi.spyOn(IDBObjectStore.prototype, 'delete').mockImplementationOnce(function (
      this: IDBObjectStore,
      range,
    ) {
      reading = expect(store.getLogRange(3, 8, 1000)).rejects.toBe(ErrLogNotFound);
      return remove.call(this, range);
    });
    await store.deleteRange(1, 5);
    expect(reading).not.toBeNull();
    await reading;
    await store.close();
  });
});

describe('IndexedDBStore snapshots', () => {
  it('removes an interrupted snapshot on the next open', async () => {
    const store = await open();
    const sink = await beginSnapshot(store);
    await sink.write(new Uint8Array(600_000));
    expect(await storedBlocks()).not.toEqual([]);
    const reopened = await open();
    await reopened.close();
    expect(await storedBlocks()).toEqual([]);
  });

  it('keeps a reaped snapshot readable until its reader finishes, then frees it', async () => {
    const store = await newIndexedDBStore({ name, retain: 1 });
    const old = await beginSnapshot(store);
    await old.write(utf8('old'));
    await old.close();
    const { reader } = await store.snapshots.open(old.id());
    const next = await beginSnapshot(store, 11);
    await next.write(utf8('new'));
    await next.close();
    expect((await store.snapshots.list()).map(({ id }) => id)).toEqual([next.id()]);
    expect(utf8ToString(await allBytes(reader))).toBe('old');
    await store.close();
    // Only the new snapshot's data and metadata remain.
    expect(await storedBlocks()).toHaveLength(2);
  });
});
