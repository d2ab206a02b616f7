import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { changeRecords, commands, listBlocks } from '../../dev/fixtures/store/lmdb-blocks.ts';
import { utf8 } from '../../internal/bytes.ts';
import { ErrLogNotFound } from '../../raft/errors.ts';
import type { Log } from '../../raft/ports/log.ts';
import { encodeUint64 } from '../entry-codec.ts';
import { newLMDBStore } from './index.ts';
import { LMDBEnvironment } from './lmdb-environment.ts';
import { LMDBStore } from './lmdb-store.ts';

const ALL_BYTES = Number.MAX_SAFE_INTEGER;

let path = '';
beforeEach(async () => {
  path = await temporaryDirectory(onTestFinished);
});

async function open() {
  const environment = await LMDBEnvironment.open(path, 'newLMDBStore');
  const store = new LMDBStore(environment);
  onTestFinished(() => store.close());
  return { store, environment };
}

/** Opens a store with the blocks 1 to 10, 11 to 20, 31 to 40 and 41 to 50. */
async function openWithBlocks() {
  const opened = await open();
  for (const first of [1, 11, 31, 41]) await opened.store.storeLogs(commands(first, first + 9));
  return opened;
}

/** Like {@link openWithBlocks}, after a bit flip in the block `key`, or a change of its key. */
async function openWithCorruption(key: number, newKey = key) {
  await (await openWithBlocks()).store.close();
  await changeRecords(path, ({ logs }) => {
    const record = Buffer.from(logs.getBinary(encodeUint64(key)) ?? []);
    if (newKey === key)
      record.writeUInt8(record.readUInt8(record.length - 1) ^ 1, record.length - 1);
    logs.remove(encodeUint64(key));
    logs.put(encodeUint64(newKey), record);
  });
  // Unlike `open`, this closes the environment if the store rejects it.
  const store = await newLMDBStore({ path });
  onTestFinished(() => store.close());
  return { store };
}

const corruption = (text: string) =>
  expect.objectContaining({ code: 'ERR_STORE_CORRUPT', message: expect.stringContaining(text) });

/** Describes each stored block by its range, with a `!` if it cannot be read. */
async function blockRanges(): Promise<string> {
  const described = (await listBlocks(path)).map(({ first, last, read }) => {
    try {
      read();
      return `${first}-${last}`;
    } catch {
      return `${first}-${last}!`;
    }
  });
  return described.join(' ');
}

const dataFile = async () => (await readFile(join(path, 'data.mdb'))).toString('base64');

describe('blocks', () => {
  it('adds blocks without reading any, and verifies each once in a sequential read', async () => {
    const { store, environment } = await open();
    const getBinary = vi.spyOn(environment.databases.logs, 'getBinaryFast');
    await store.storeLogs(commands(1, 10));
    await store.storeLogs(commands(11, 20));
    expect(getBinary).not.toHaveBeenCalled();
    expect(await blockRanges()).toBe('1-10 11-20');
    for (const log of commands(1, 20)) expect(store.getLog(log.index)).toEqual(log);
    expect(getBinary.mock.results.filter(({ value }) => value !== undefined)).toHaveLength(2);
  });

  it.each([100, 3000, 20_000, 40_000, 200_000])(
    'returns entries of %i B that later reads do not change',
    async (size) => {
      const { store } = await open();
      const logs = commands(1, 12).map((log) => ({
        ...log,
        data: new Uint8Array(size).fill(log.index),
      }));
      for (const first of [0, 4, 8]) await store.storeLogs(logs.slice(first, first + 4));
      const own = logs.map(({ index }) => store.getLog(index));
      const shared = store.getLogRange(1, 12, ALL_BYTES, store.sharedRead);
      store.getLog(1);
      await store.close();
      const bytes = (read: Log[]) => Buffer.concat(read.flatMap(({ data }) => data ?? []));
      expect([own, shared].map((read) => bytes(read).equals(bytes(logs)))).toEqual([true, true]);
    },
  );

  it('does not serve a cached block after a corrupt one has taken its buffer', async () => {
    const { store } = await openWithCorruption(20);
    store.getLog(1);
    expect(() => store.getLog(11)).toThrow(corruption('logs 11 to 20'));
    expect([store.getLog(2)]).toEqual(commands(2, 2));
  });

  it('does not bring back compacted entries when earlier ones are stored', async () => {
    const { store } = await openWithBlocks();
    await store.deleteRange(1, 6);
    await store.storeLogs(commands(3, 3, 2));
    expect(() => store.getLog(4)).toThrow(ErrLogNotFound);
    expect(store.getLog(7).term).toBe(1);
    expect(store.getLog(3).term).toBe(2);
    expect(await blockRanges()).toBe('3-3 7-10 11-20 31-40 41-50');
  });

  it.each([
    [1, 100],
    [3, 100],
    [3, 2000],
  ])('is unaffected by changes to an entry from a block of %i times %i B', async (count, size) => {
    const { store } = await open();
    await store.storeLogs(
      commands(1, count).map((log) => ({ ...log, data: new Uint8Array(size) })),
    );
    const held = store.getLog(1).data?.fill(9);
    const changed = store.getLogRange(1, count, ALL_BYTES).map(({ data }) => data?.includes(9));
    expect(changed).toEqual(new Array(count).fill(false));
    await store.replaceTail(1, commands(1, count, 2));
    store.getLog(1);
    expect(held?.every((byte) => byte === 9)).toBe(true);
  });

  it('returns a small entry that does not keep its block in memory', async () => {
    const { store } = await open();
    await store.storeLogs(commands(1, 200).map((log) => ({ ...log, data: new Uint8Array(256) })));
    expect(store.getLog(1).data?.buffer.byteLength).toBeLessThan(200 * 256);
  });

  it('stores entries up to the highest index', async () => {
    const { store } = await open();
    const last = Number.MAX_SAFE_INTEGER;
    await store.storeLogs(commands(last - 3, last));
    await store.replaceTail(last - 1, commands(last, last, 2));
    expect(await blockRanges()).toBe(`${last - 3}-${last - 2} ${last}-${last}`);
  });
});

describe('a corrupt block', () => {
  it.each([
    [10, 1, '1-10! 11-20 31-40 41-50'],
    [20, 11, '1-10 11-20! 31-40 41-50'],
    [40, 31, '1-10 11-20 31-40! 41-50'],
    [50, 41, '1-10 11-20 31-40 41-50!'],
  ])(
    'reports the range of block %i, and leaves the bounds and gaps',
    async (last, first, blocks) => {
      const { store } = await openWithCorruption(last);
      expect([store.firstIndex(), store.lastIndex()]).toEqual([1, 50]);
      for (const log of commands(1, 50)) {
        const read = () => store.getLog(log.index);
        if (log.index >= first && log.index <= last) {
          expect(read).toThrow(corruption(`the block of logs ${first} to ${last} is corrupt`));
        } else if (log.index > 20 && log.index <= 30) expect(read).toThrow(ErrLogNotFound);
        else expect(read()).toEqual(log);
      }
      expect(await blockRanges()).toBe(blocks);
    },
  );

  it.each([16, 24])('does not look like a gap if its key changes from 20 to %i', async (key) => {
    const { store } = await openWithCorruption(20, key);
    for (let index = 11; index <= 20; index += 1) {
      expect(() => store.getLog(index)).toThrow(corruption('is corrupt'));
    }
    if (key === 16) expect(await blockRanges()).toBe('1-10 11-16! 17-20! 31-40 41-50');
    else await expect(blockRanges()).rejects.toEqual(corruption('24 is out of order, or not'));
    await store.deleteRange(1, 16);
    expect(store.firstIndex()).toBe(17);
    expect(() => store.getLog(17)).toThrow(corruption('is corrupt'));
  });

  it('does not look like a shorter log if its key is the last', async () => {
    await expect(openWithCorruption(50, 48).catch((error: unknown) => error)).resolves.toEqual(
      corruption('the last key of the log is corrupt on disk: expected 50, got 48'),
    );
  });

  it('does not look like an empty log if every block is missing', async () => {
    await (await openWithBlocks()).store.close();
    await changeRecords(path, ({ logs }) => {
      for (const key of [10, 20, 40, 50]) logs.remove(encodeUint64(key));
    });
    await expect(newLMDBStore({ path })).rejects.toEqual(corruption('expected 50, got none'));
  });

  it('is removed by compaction even if its key has moved below the first index', async () => {
    const { store } = await openWithCorruption(20, 24);
    await store.deleteRange(1, 20);
    await store.deleteRange(store.firstIndex(), 40);
    expect(await blockRanges()).toBe('41-50');
  });

  it.each<[string, (store: LMDBStore) => Promise<void>]>([
    ['a truncation', (store) => store.replaceTail(15, commands(15, 15, 2))],
    ['a deletion of its start', (store) => store.deleteRange(5, 12)],
    ['an overwrite', (store) => store.storeLogs(commands(20, 20, 2))],
  ])('is not rewritten by %s', async (_, write) => {
    const { store } = await openWithCorruption(20);
    const before = await dataFile();
    await expect(write(store)).rejects.toEqual(corruption('logs 11 to 20'));
    expect((await dataFile()) === before).toBe(true);
    expect(store.getLogRange(1, 10, ALL_BYTES)).toEqual(commands(1, 10));
  });

  it('does not prevent compaction up to it, into it or past it', async () => {
    const { store } = await openWithCorruption(20);
    await store.deleteRange(1, 10);
    await store.deleteRange(11, 14);
    await store.close();
    const { store: reopened } = await open();
    expect(reopened.firstIndex()).toBe(15);
    expect(() => reopened.getLog(14)).toThrow(ErrLogNotFound);
    expect(() => reopened.getLog(15)).toThrow(corruption('logs 15 to 20'));
    await reopened.deleteRange(15, 20);
    expect(reopened.firstIndex()).toBe(31);
    expect(await blockRanges()).toBe('31-40 41-50');
  });

  it('can be overwritten or truncated as a whole', async () => {
    const { store } = await openWithCorruption(20);
    await store.replaceTail(11, commands(11, 12, 2));
    expect(await blockRanges()).toBe('1-10 11-12');
  });
});

describe('a write in progress', () => {
  it('never mixes old and new entries in a read, or reports corruption', async () => {
    const { store, environment } = await openWithBlocks();
    const commit = environment.commit.bind(environment);
    vi.spyOn(environment, 'commit').mockImplementationOnce(async (queue, records) => {
      expect(store.getLog(8).term).toBe(1);
      await commit(queue, records);
      expect(store.getLogRange(8, 12, ALL_BYTES)).toEqual(commands(8, 12, 2));
      expect(() => store.getLog(13)).toThrow(ErrLogNotFound);
    });
    await store.replaceTail(5, commands(5, 12, 2));
  });

  it('leaves no stale block in the cache', async () => {
    const { store, environment } = await openWithBlocks();
    const commit = environment.commit.bind(environment);
    vi.spyOn(environment, 'commit').mockImplementationOnce((queue, records) => {
      store.getLog(8);
      return commit(queue, records);
    });
    await store.replaceTail(5, commands(5, 12, 2));
    expect(store.getLog(8).term).toBe(2);
  });

  it('keeps the other entries readable if it fails after LMDB has committed', async () => {
    const { store, environment } = await openWithBlocks();
    store.getLog(8);
    const commit = environment.commit.bind(environment);
    vi.spyOn(environment, 'commit').mockImplementationOnce(async (queue, records) => {
      await commit(queue, records);
      throw new Error('lost the lock');
    });
    await expect(store.deleteRange(5, 50)).rejects.toThrow('lost the lock');
    expect(() => store.getLog(8)).toThrow(ErrLogNotFound);
    expect(store.getLogRange(1, 4, ALL_BYTES)).toEqual(commands(1, 4));
    await store.close();
    expect((await open()).store.getLogRange(1, 4, ALL_BYTES)).toEqual(commands(1, 4));
  });
});

it('refuses a store in an unknown format without changing it', async () => {
  await changeRecords(path, ({ root }) => root.put(utf8('format'), utf8('another format')));
  const before = await readFile(join(path, 'data.mdb'));
  await expect(newLMDBStore({ path })).rejects.toMatchObject({ code: 'ERR_STORE_FORMAT' });
  expect(before.equals(await readFile(join(path, 'data.mdb')))).toBe(true);
});

it('reuses the memory of a block only after its commit', async () => {
  const { store, environment } = await open();
  const large = (index: number): Log[] =>
    commands(index, index).map((log) => ({ ...log, data: new Uint8Array(20_000).fill(index) }));
  const commit = environment.commit.bind(environment);
  const buffers: unknown[] = [];
  let overlapping: Promise<void> | undefined;
  vi.spyOn(environment, 'commit').mockImplementation((queue, records) => {
    buffers.push(records[0]?.record.buffer);
    const committed = commit(queue, records);
    overlapping ??= Promise.resolve().then(() => store.storeLogs(large(2)));
    return committed;
  });
  await store.storeLogs(large(1));
  await overlapping;
  await store.storeLogs(large(3));
  expect(buffers).toHaveLength(3);
  expect(buffers[1] === buffers[0]).toBe(false);
  expect(new Set(buffers).size).toBe(2);
  expect(await store.getLogRange(1, 3, ALL_BYTES)).toEqual([1, 2, 3].flatMap(large));
});
