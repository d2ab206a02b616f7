import { cp, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { needs } from '../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { logOf } from '../dev/fixtures/runtime.ts';
import { KEY_CURRENT_TERM } from '../raft/ports/stable.ts';
import { type LMDBStore, newLMDBStore } from './lmdb/index.ts';
import { newWALStore, type WALStore } from './wal/index.ts';

type Store = WALStore | LMDBStore;

const append = (store: Store) => store.storeLog(logOf(store.lastIndex() + 1, 1, 10));
const vote = (store: Store) => store.setUint64(KEY_CURRENT_TERM, 2);

const remove = (path: string) => rm(path, { recursive: true });
const move = (path: string) => rename(path, `${path}.old`);
async function replace(path: string): Promise<void> {
  await move(path);
  await cp(`${path}.old`, path, { recursive: true });
}

let path = '';

beforeEach(async (context) => {
  needs(context, 'Unix'); // Windows does not allow removing or moving an open store's files.
  path = join(await temporaryDirectory(onTestFinished), 'store');
  vi.useFakeTimers({ toFake: ['performance'] });
});
afterEach(() => void vi.useRealTimers());

async function openWithEntry(open: (options: { path: string }) => Promise<Store>): Promise<Store> {
  const store = await open({ path });
  onTestFinished(() => store.close());
  await append(store);
  return store;
}

const segment = async () => join(path, 'log', ...(await readdir(join(path, 'log'))));
const log = async () => join(path, 'log');
const data = async () => join(path, 'data.mdb');

describe.each([remove, replace])('external file change: $name', (tamper) => {
  it.each([
    { open: newWALStore, file: segment, write: append },
    { open: newWALStore, file: log, write: append },
    { open: newWALStore, file: data, write: append },
    { open: newWALStore, file: data, write: vote },
    { open: newLMDBStore, file: data, write: append },
    { open: newLMDBStore, file: data, write: vote },
  ])('detects it on $file.name within a second ($open.name rejects $write.name)', async (row) => {
    const store = await openWithEntry(row.open);
    const target = await row.file();
    await tamper(target);
    // An intervening write must not postpone the next check.
    vi.advanceTimersByTime(999);
    await row.write(store);
    vi.advanceTimersByTime(1);
    const expectedError = { code: 'ERR_STORE_WRITE', message: expect.stringContaining(target) };
    await expect(row.write(store)).rejects.toMatchObject(expectedError);
    await expect(append(store)).rejects.toMatchObject({ code: 'ERR_STORE_FAILED' });

    await store.close();
    // The intervening write may be lost with the file, but never silently.
    const found = await row
      .open({ path })
      .then(async (reopened) => {
        onTestFinished(() => reopened.close());
        if (row.write === vote) return reopened.getUint64(KEY_CURRENT_TERM);
        return (await reopened.getLog(2)).index;
      })
      .catch((error: unknown) => Object(error).code);
    expect(tamper === remove ? ['ERR_STORE_CORRUPT'] : ['ERR_STORE_CORRUPT', 2]).toContain(found);
  });
});

it('rejects writes one second after the directory is replaced by a copy', async () => {
  const store = await openWithEntry(newWALStore);
  await replace(path);
  vi.advanceTimersByTime(1000);
  await expect(append(store)).rejects.toMatchObject({ code: 'ERR_STORE_LOCKED' });
});
