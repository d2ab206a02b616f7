import { readFile, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { open } from 'lmdb';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { utf8 } from '../../internal/bytes.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { ErrLogNotFound } from '../../raft/errors.ts';
import { type Log, LogType } from '../../raft/ports/log.ts';
import { KEY_CURRENT_TERM } from '../../raft/ports/stable.ts';
import { encodeUint64 } from '../entry-codec.ts';
import { newLMDBStore } from './index.ts';
import { LMDBEnvironment } from './lmdb-environment.ts';
import { LMDBStore } from './lmdb-store.ts';

const BINARY = { encoding: 'binary', keyEncoding: 'binary' } as const;

let path = '';
const opened: LMDBStore[] = [];

beforeEach(async () => {
  path = await temporaryDirectory(onTestFinished);
});
afterEach(async () => {
  await Promise.all(opened.splice(0).map((store) => store.close()));
});

async function openStore(): Promise<LMDBStore> {
  const store = await newLMDBStore({ path });
  opened.push(store);
  return store;
}

/** Modifies the LMDB environment directly, bypassing the store. */
async function tamper(
  database: string,
  change: (db: ReturnType<typeof open<Uint8Array, Uint8Array>>) => Promise<unknown>,
): Promise<void> {
  const root = open<Uint8Array, Uint8Array>({ path, noSubdir: false, ...BINARY });
  const db = database === '' ? root : root.openDB<Uint8Array, Uint8Array>(database, BINARY);
  await change(Object.assign(db));
  await root.close();
}

function entries(first: number, last: number, sizeBytes = 16): Log[] {
  return Array.from({ length: last - first + 1 }, (_, i) => ({
    index: first + i,
    term: 1,
    type: LogType.LogCommand,
    data: new Uint8Array(sizeBytes),
    extensions: null,
    appendedAt: ZERO_TIME,
  }));
}

function errorMatching(code: string, text: RegExp) {
  return expect.objectContaining({ code, message: expect.stringMatching(text) });
}

describe('LMDBStore', () => {
  it('exposes a write only once it is durable', async () => {
    const store = await openStore();
    const written = store.storeLogs(entries(1, 3));
    expect([store.firstIndex(), store.lastIndex()]).toEqual([0, 0]);
    expect(() => store.getLog(1)).toThrow(ErrLogNotFound);
    await written;
    expect([store.firstIndex(), store.lastIndex()]).toEqual([1, 3]);
    const deleted = store.deleteRange(1, 1);
    expect(store.firstIndex()).toBe(1);
    await deleted;
    expect(store.firstIndex()).toBe(2);
  });

  it('tracks the first and last index across gaps, overwrites and deletions', async () => {
    const store = await openStore();
    const bounds = () => [store.firstIndex(), store.lastIndex()];
    await store.storeLogs(entries(5, 6));
    await store.storeLogs(entries(9, 9));
    await store.storeLogs(entries(6, 6));
    expect(bounds()).toEqual([5, 9]);
    await store.storeLogs(entries(2, 2));
    expect(bounds()).toEqual([2, 9]);
    await store.deleteRange(9, 9);
    expect(bounds()).toEqual([2, 6]);
    await store.deleteRange(1, 6);
    await store.replaceTail(20, entries(20, 21));
    expect(bounds()).toEqual([20, 21]);
  });

  it('appends without collecting statistics or opening cursors', async () => {
    const environment = await LMDBEnvironment.open(path, 'newLMDBStore');
    const store = new LMDBStore(environment);
    opened.push(store);
    const getStats = vi.spyOn(Object.getPrototypeOf(environment.databases.root), 'getStats');
    const getKeys = vi.spyOn(environment.databases.logs, 'getKeys');
    await store.storeLogs(entries(1, 3));
    expect(getStats).not.toHaveBeenCalled();
    expect(getKeys).not.toHaveBeenCalled();
  });

  it('copies data on write, and returns data that later writes do not affect', async () => {
    const store = await openStore();
    const data = utf8('set x=1');
    const written = store.storeLogs([{ ...entries(1, 1)[0], data } as Log]);
    data.fill(0);
    await written;
    const read = store.getLog(1);
    await store.replaceTail(1, entries(1, 500, 2000));
    expect(read.data).toEqual(utf8('set x=1'));
  });

  it('returns private copies of entry data after reopening', async () => {
    await (await openStore()).storeLogs(entries(1, 300, 100));
    await opened.pop()?.close();
    const store = await openStore();
    for (let time = 0; time < 2; time += 1) {
      const { data } = store.getLog(7);
      expect(data).toEqual(new Uint8Array(100));
      // Small copies share a slab of 8 KiB, but must not keep the block of 40 kB alive.
      expect(data?.buffer.byteLength).toBeLessThanOrEqual(8192);
      data?.fill(9);
    }
    expect(store.getLogRange(6, 8, 1e6).map(({ data }) => data?.[0])).toEqual([0, 0, 0]);
  });

  it('updates the tracked indexes when entries are overwritten or fill a gap', async () => {
    const store = await openStore();
    const noop = (log: Log): Log => ({ ...log, type: LogType.LogNoop });
    await store.storeLogs([...entries(1, 2), ...entries(9, 10)].map(noop));
    await store.storeLogs([...entries(2, 2), ...entries(3, 3).map(noop)]);
    await opened.pop()?.close();
    expect((await openStore()).getTrackedIndexes()).toEqual([1, 3, 9, 10]);
  });

  it('stores a number as eight bytes, and throws from getUint64 for other lengths', async () => {
    const store = await openStore();
    await store.setUint64(KEY_CURRENT_TERM, 258);
    expect(store.get(KEY_CURRENT_TERM)).toEqual(Uint8Array.of(0, 0, 0, 0, 0, 0, 1, 2));
    await store.set(KEY_CURRENT_TERM, utf8('three'));
    expect(() => store.getUint64(KEY_CURRENT_TERM)).toThrow(
      errorMatching('ERR_STORE_CORRUPT', /"CurrentTerm".*8 bytes, got 5/),
    );
  });

  it('rejects invalid arguments and remains usable', async () => {
    const store = await openStore();
    const bad = errorMatching('ERR_INVALID_ARGUMENT', /./);
    await expect(store.storeLogs([...entries(1, 2), ...entries(0, 0)])).rejects.toEqual(bad);
    await expect(store.storeLog({ ...entries(1, 1)[0], type: 9 } as never)).rejects.toEqual(bad);
    await expect(store.set(new Uint8Array(0), utf8('v'))).rejects.toEqual(bad);
    await expect(store.set(new Uint8Array(512), utf8('v'))).rejects.toEqual(bad);
    await expect(store.deleteRange(3, 2 ** 53)).rejects.toEqual(bad);
    await expect(newLMDBStore({ path: '' })).rejects.toEqual(bad);
    await store.storeLogs(entries(1, 1));
    expect(store.lastIndex()).toBe(1);
  });

  it('finishes pending writes on close and rejects later calls', async () => {
    const store = await openStore();
    const written = store.storeLogs(entries(1, 3));
    const closed = store.close();
    const late = errorMatching('ERR_STORE_CLOSED', /is closed$/);
    await expect(store.storeLogs(entries(4, 4))).rejects.toEqual(late);
    await expect(store.setUint64(KEY_CURRENT_TERM, 1)).rejects.toEqual(late);
    expect(() => store.lastIndex()).toThrow(late);
    expect(() => store.getLog(1)).toThrow(late);
    expect(() => store.get(KEY_CURRENT_TERM)).toThrow(late);
    await written;
    await closed;
    await store.close();
    expect((await openStore()).lastIndex()).toBe(3);
  });
});

describe('opening an LMDBStore', () => {
  const opening = (options = {}) => newLMDBStore({ path, ...options });

  it('rejects a directory that is already open in this process, under any path', async () => {
    const store = await openStore();
    const locked = errorMatching('ERR_STORE_LOCKED', /already open in this process/);
    await expect(opening()).rejects.toEqual(locked);
    await expect(opening({ path: join(path, '.') })).rejects.toEqual(locked);
    await store.close();
    expect((await openStore()).lastIndex()).toBe(0);
  });

  it('rejects a path that is not a directory', async () => {
    const file = join(path, 'file');
    await writeFile(file, 'x');
    await expect(opening({ path: file })).rejects.toEqual(
      errorMatching('ERR_STORE_OPEN', /EEXIST/),
    );
    const below = join(file, 'below');
    await expect(opening({ path: below })).rejects.toEqual(
      errorMatching('ERR_STORE_OPEN', /ENOTDIR/),
    );
  });

  it('rejects a data file containing garbage or a partial header', async () => {
    for (const length of [1, 100, 4096, 5000, 20_000]) {
      await writeFile(join(path, 'data.mdb'), new Uint8Array(length).fill(0x5a));
      await expect(opening()).rejects.toEqual(
        errorMatching('ERR_STORE_FORMAT', /not an LMDB data file/),
      );
    }
  });

  it("rejects another program's LMDB database and leaves it unchanged", async () => {
    await tamper('theirs', (db) => db.put(utf8('k'), utf8('v')));
    const before = await readFile(join(path, 'data.mdb'));
    await expect(opening()).rejects.toEqual(
      errorMatching('ERR_STORE_FORMAT', /belongs to another program/),
    );
    expect((await readFile(join(path, 'data.mdb'))).equals(before)).toBe(true);
  });

  it('rejects the WAL format and unknown formats', async () => {
    await (await openStore()).close();
    await tamper('', (db) => db.put(utf8('format'), utf8('quorate wal 3')));
    await expect(opening()).rejects.toEqual(
      errorMatching('ERR_STORE_FORMAT', /wrong store type: open it with newWALStore/),
    );
    await tamper('', (db) => db.put(utf8('format'), utf8('minutes of the meeting')));
    await expect(opening()).rejects.toEqual(
      errorMatching('ERR_STORE_FORMAT', /minutes of the meeting/),
    );
  });

  it('reports the index of a corrupt record and still reads the others', async () => {
    const store = await openStore();
    for (const log of entries(1, 3)) await store.storeLog(log);
    await store.setUint64(KEY_CURRENT_TERM, 5);
    await store.close();
    await tamper('logs', (db) => db.put(encodeUint64(2), new Uint8Array(60).fill(1)));
    const reopened = await openStore();
    expect(reopened.getLog(1).index).toBe(1);
    expect(reopened.getLog(3).index).toBe(3);
    const corruptError = errorMatching('ERR_STORE_CORRUPT', /^log 2 is corrupt on disk/);
    expect(() => reopened.getLog(2)).toThrow(corruptError);
    expect(() => reopened.getLogRange(1, 3, 1000)).toThrow(corruptError);
    await reopened.close();
    await tamper('stable', (db) => db.put(KEY_CURRENT_TERM, encodeUint64(6)));
    await expect(opening()).rejects.toEqual(
      errorMatching('ERR_STORE_CORRUPT', /: stable key "CurrentTerm" is corrupt/),
    );
  });

  it.each(['commit', 'tracked'])(
    'rejects a log whose %s key is corrupt or missing',
    async (key) => {
      await (await openStore()).storeLogs(entries(1, 3));
      await opened.pop()?.close();
      await tamper('', (db) => db.put(utf8(key), Uint8Array.of(1, 0, 0, 0, 0, 91, 93)));
      await expect(opening()).rejects.toEqual(
        errorMatching('ERR_STORE_CORRUPT', /expected checksum/),
      );
      await tamper('', (db) => db.remove(utf8(key)));
      await expect(opening()).rejects.toEqual(errorMatching('ERR_STORE_CORRUPT', /is missing/));
    },
  );

  it('rejects a log whose last key is not a valid index', async () => {
    await (await openStore()).close();
    await tamper('logs', (db) => db.put(utf8('last'), utf8('what?')));
    await expect(opening()).rejects.toEqual(
      errorMatching('ERR_STORE_CORRUPT', /the (first|last) key of the log is corrupt on disk/),
    );
  });

  it('reports an error instead of crashing on a truncated data file', async () => {
    const store = await openStore();
    await store.storeLogs(entries(1, 2000, 500));
    await store.close();
    const file = join(path, 'data.mdb');
    const { size } = await stat(file);
    for (const kept of [size * 0.75, size * 0.5, 3 * 4096, 2 * 4096]) {
      await truncate(file, kept - (kept % 4096));
      const outcome = newLMDBStore({ path }).then(async (reopened) => {
        try {
          for (let index = 1; index <= 2000; index += 1) reopened.getLog(index);
        } finally {
          await reopened.close();
        }
      });
      await expect(outcome).rejects.toMatchObject({
        code: expect.stringMatching(/^ERR_(STORE_(READ|CORRUPT|OPEN|FORMAT)|LOG_NOT_FOUND)$/),
      });
    }
  });
});
