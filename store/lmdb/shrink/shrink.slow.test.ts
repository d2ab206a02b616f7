import fs from 'node:fs';
import { chmod, chown, link, mkdir, readdir, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { needs } from '../../../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { fileMiB, KEPT, openBloated } from '../../../dev/fixtures/store/bloated-lmdb.ts';
import { commands } from '../../../dev/fixtures/store/lmdb-blocks.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { COPY_DIRECTORY, DATA_FILE, LOCK_FILE, UNSHRUNK_FILE } from '../../data-files.ts';
import { type LMDBStore, newLMDBStore } from '../index.ts';

const FILES = [DATA_FILE, 'failure', LOCK_FILE, 'owner', 'watermark'];
const [OFFER_MIB, START_MIB] = [17, 65];
const MINUTE_MS = 60_000;
const { rename, rm } = fs.promises;

let path = '';
/** The store's timers, which fire only when a test says so. */
let timers: { delayMs: number; fire(): void }[] = [];

beforeEach(async (context) => {
  needs(context, 'Unix');
  path = await temporaryDirectory(onTestFinished);
  timers = [];
  vi.spyOn(systemClock, 'setTimer').mockImplementation((delayMs, fire) => {
    const timer = { delayMs, fire };
    timers.push(timer);
    return { cancel: () => void timers.splice(timers.indexOf(timer), 1) };
  });
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

async function open(opening: Promise<LMDBStore>): Promise<LMDBStore> {
  const store = await opening;
  onTestFinished(() => store.close());
  return store;
}

async function offerOf(store: LMDBStore) {
  const shrink = (await store.measureSpace())?.shrink;
  if (shrink === undefined) throw new Error('the store does not offer to shrink');
  return (maxPauseMs = MINUTE_MS) => shrink(maxPauseMs);
}

async function blockerOf(store: LMDBStore): Promise<string | undefined> {
  const space = await store.measureSpace();
  expect(space?.shrink === undefined).toBe(space?.shrinkBlocker !== undefined);
  return space?.shrinkBlocker;
}

function expectKept(store: LMDBStore): void {
  expect(store.firstIndex()).toBe(100);
  for (const log of KEPT.logs)
    expect(Buffer.compare(store.getLog(log.index).data ?? utf8(''), log.data ?? utf8(''))).toBe(0);
  expect(store.getUint64(KEPT.key)).toBe(KEPT.value);
}

/** Expects the store to have its data and no leftover, and to keep a new entry across a restart. */
async function expectHealthy(store: LMDBStore): Promise<void> {
  expectKept(store);
  const last = store.lastIndex() + 1;
  await store.storeLogs(commands(last, last));
  await store.close();
  expect(await readdir(path)).not.toContain(COPY_DIRECTORY);
  await using reopened = await newLMDBStore(path);
  expectKept(reopened);
  expect(reopened.lastIndex()).toBe(last);
}

/** Holds a copy at its first step, which is the only removal while a pause is being timed. */
function holdCopy() {
  const [held, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  vi.spyOn(fs.promises, 'rm').mockImplementation(async (...args) => {
    await turn();
    if (timers.length > 0) {
      held.resolve();
      await released.promise;
    }
    return rm(...args);
  });
  return { held: held.promise, release: released.resolve };
}

function endPause(): void {
  for (const timer of [...timers]) timer.fire();
}

function failRename(name: string, { takesEffect = false } = {}) {
  return vi.spyOn(fs.promises, 'rename').mockImplementation(async (from, to) => {
    const fails = to === join(path, name);
    if (!fails || takesEffect) await rename(from, to);
    if (fails) throw new Error('EIO');
  });
}

describe('a running store', () => {
  it('gives its free pages back, while reads continue and writes keep their order', async () => {
    const store = await open(openBloated(path, OFFER_MIB));
    const shrink = await offerOf(store);
    let isDone = false;
    const shrunk = Promise.all([shrink(), shrink()]).finally(() => (isDone = true));
    const writes: Promise<void>[] = [];
    for (let index = 111; !isDone; index += 1) {
      if (index < 130) writes.push(store.storeLogs(commands(index, index)));
      expectKept(store);
      await turn();
    }
    await Promise.all([shrunk, ...writes]);
    expect(store.lastIndex()).toBe(110 + writes.length);
    expect(await fileMiB(path)).toBeLessThan(2);
    expect(await store.measureSpace()).not.toHaveProperty('shrink');
    await expectHealthy(store);
  });

  it('does not count a large stable value as free', async () => {
    const store = await open(newLMDBStore(path));
    await store.set(KEPT.key, new Uint8Array(OFFER_MIB * 2 ** 20));
    expect(await store.measureSpace()).not.toHaveProperty('shrink');
  });

  it('keeps the group and the mode of both files', async (context) => {
    needs(context, 'root');
    const store = await open(openBloated(path, OFFER_MIB));
    const files = [DATA_FILE, LOCK_FILE].map((name) => join(path, name));
    for (const file of files) await chown(file, 0, 1234).then(() => chmod(file, 0o660));
    await (await offerOf(store))();
    for (const file of files) expect(await stat(file)).toMatchObject({ gid: 1234, mode: 0o100660 });
  });

  it.for([
    ['600', true],
    ['644', true],
    ['640', false],
  ] as const)("with mode %s and another's group, shrinks: %s", async ([mode, shrinks], context) => {
    needs(context, 'root');
    const store = await open(openBloated(path, OFFER_MIB));
    const user = 54_321;
    await chown(path, user, 1234);
    for (const file of [DATA_FILE, LOCK_FILE].map((name) => join(path, name)))
      await chown(file, user, 1234).then(() => chmod(file, mode));
    process.seteuid?.(user);
    try {
      const shrunk = (await offerOf(store))();
      await (shrinks ? shrunk : expect(shrunk).rejects.toThrow('EPERM'));
    } finally {
      process.seteuid?.(0);
    }
    expect((await fileMiB(path)) === 0).toBe(shrinks);
    await expectHealthy(store);
  });

  it.for([
    [1000, 1000],
    [MINUTE_MS, 5000],
  ])('given %i ms, lets writes pass a slow copy after %i ms', async ([maxPauseMs, pauseMs]) => {
    const store = await open(openBloated(path, OFFER_MIB));
    const copy = holdCopy();
    const shrunk = (await offerOf(store))(maxPauseMs);
    await copy.held;
    const written = store.storeLogs(commands(111, 111));
    expect(timers).toMatchObject([{ delayMs: pauseMs }]);
    endPause();
    await written;
    copy.release();
    await expect(shrunk).rejects.toThrow('longer than a write may wait');
    expect(await fileMiB(path)).toBeGreaterThanOrEqual(OFFER_MIB);
    await expectHealthy(store);
  });

  it('uses a slow copy if no write came', async () => {
    const store = await open(openBloated(path, OFFER_MIB));
    const copy = holdCopy();
    const shrunk = (await offerOf(store))();
    await copy.held;
    endPause();
    await turn();
    copy.release();
    await shrunk;
    expect(await fileMiB(path)).toBe(0);
    await expectHealthy(store);
  });

  it('closes only after a slow copy, and ignores an offer that is taken later', async () => {
    const store = await open(openBloated(path, OFFER_MIB));
    const copy = holdCopy();
    const shrink = await offerOf(store);
    const outcome = shrink().catch((error: unknown) => error);
    await copy.held;
    endPause();
    const closed = store.close();
    await turn();
    copy.release();
    await closed;
    expect((await readdir(path)).sort()).toEqual(FILES);
    expect(await outcome).toMatchObject({ code: 'ERR_STORE_CLOSED' });
    await shrink();
    await expectHealthy(await open(newLMDBStore(path)));
  });

  it.for([LOCK_FILE, DATA_FILE])('keeps the original if %s cannot be renamed', async (name) => {
    const store = await open(openBloated(path, OFFER_MIB));
    failRename(name);
    await expect((await offerOf(store))()).rejects.toThrow('EIO');
    await expectHealthy(store);
  });

  it('rejects writes if a rename that failed has replaced the file after all', async () => {
    const store = await open(openBloated(path, OFFER_MIB));
    failRename(DATA_FILE, { takesEffect: true });
    await expect((await offerOf(store))()).rejects.toThrow('replaced while it was open');
    await expect(store.setUint64(KEPT.key, 8)).rejects.toMatchObject({ code: 'ERR_STORE_FAILED' });
    await store.close();
    await expectHealthy(await open(newLMDBStore(path)));
  });

  it('retries a failed copy at intervals that grow from a minute to an hour', async () => {
    const store = await open(openBloated(path, OFFER_MIB));
    let nowMs = 0;
    vi.spyOn(systemClock, 'monotonicMs').mockImplementation(() => nowMs);
    const failing = failRename(LOCK_FILE);
    for (const minutes of [1, 2, 4, 8, 16, 32, 60, 60]) {
      const shrink = await offerOf(store);
      await expect(shrink()).rejects.toThrow(/^EIO/);
      nowMs += minutes * MINUTE_MS - 1;
      expect(await blockerOf(store)).toBe('the last copy failed: EIO');
      await expect(shrink()).rejects.toThrow('the last copy failed');
      nowMs += 1;
    }
    failing.mockRestore();
    await (await offerOf(store))();
    await expectHealthy(store);
  });

  it('says why it cannot shrink, until the cause is gone', async () => {
    const store = await open(openBloated(path, OFFER_MIB));
    const [file, other] = [join(path, DATA_FILE), join(path, 'other')];
    await link(file, other);
    expect(await blockerOf(store)).toBe('data.mdb has another hard link');
    await rm(file).then(() => symlink(other, file));
    expect(await blockerOf(store)).toBe('data.mdb is a symbolic link');
    await rename(other, file);
    {
      using _user = vi.spyOn(process, 'geteuid').mockReturnValue(54_321);
      expect(await blockerOf(store)).toBe('data.mdb belongs to another user');
    }
    {
      using _platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
      expect(await blockerOf(store)).toBe('Windows cannot replace an open file');
    }
    vi.stubEnv('UV_THREADPOOL_SIZE', '1');
    expect(await blockerOf(store)).toBe('UV_THREADPOOL_SIZE is 1');
    vi.unstubAllEnvs();
    expect(await blockerOf(store)).toBeUndefined();
  });
});

describe('a start', () => {
  it('shrinks a large file that is mostly free, except with skipPageChecks', async () => {
    await (await openBloated(path, START_MIB)).close();
    await (await newLMDBStore({ path, skipPageChecks: true })).close();
    expect(await fileMiB(path)).toBeGreaterThanOrEqual(START_MIB);
    const store = await open(newLMDBStore(path));
    expect(await fileMiB(path)).toBe(0);
    expect((await readdir(path)).sort()).toEqual(FILES);
    await expectHealthy(store);
  });

  it('keeps a small file, and deletes a leftover copy unless the original is lost', async () => {
    await (await openBloated(path, OFFER_MIB)).close();
    const [file, leftover] = [join(path, DATA_FILE), join(path, COPY_DIRECTORY)];
    await mkdir(leftover).then(() => writeFile(join(leftover, DATA_FILE), 'half a copy'));
    await rename(file, `${file}.away`);
    await expect(newLMDBStore(path)).rejects.toMatchObject({ code: 'ERR_STORE_CORRUPT' });
    expect(await readdir(leftover)).toEqual([DATA_FILE]);
    await rename(`${file}.away`, file);
    await expectHealthy(await open(newLMDBStore(path)));
    expect(await fileMiB(path)).toBeGreaterThanOrEqual(OFFER_MIB);
  });

  it('stops waiting for a slow copy, which does not delay a shrink that is needed', async () => {
    await (await openBloated(path, START_MIB)).close();
    const copy = holdCopy();
    const opening = newLMDBStore(path);
    await copy.held;
    expect(Math.max(...timers.map(({ delayMs }) => delayMs))).toBe(5000);
    endPause();
    const store = await open(opening);
    await store.storeLogs(commands(111, 111));
    expect(await readdir(path)).toContain(UNSHRUNK_FILE);
    const shrunk = (await offerOf(store))();
    copy.release();
    await shrunk;
    expect(await fileMiB(path)).toBe(0);
    await expectHealthy(store);
    expect((await readdir(path)).sort()).toEqual(FILES);
  });

  it('tries a copy that keeps failing only at the 1st, 4th and 16th start', async () => {
    await (await openBloated(path, START_MIB)).close();
    const failing = failRename(LOCK_FILE);
    const attempts: number[] = [];
    for (let start = 1; start < 16; start += 1) {
      failing.mockClear();
      await (await newLMDBStore(path)).close();
      if (failing.mock.calls.length > 0) attempts.push(start);
    }
    expect(attempts).toEqual([1, 4]);
    failing.mockRestore();
    await expectHealthy(await open(newLMDBStore(path)));
    expect(await fileMiB(path)).toBe(0);
    expect((await readdir(path)).sort()).toEqual(FILES);
  });
});
