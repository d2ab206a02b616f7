import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { utf8 } from '../../internal/bytes.ts';
import { DATA_FILE, type Opener } from '../data-files.ts';
import { newWALStore } from '../wal/index.ts';
import { WATERMARK_FILE } from '../watermark.ts';
import { newLMDBStore } from './index.ts';
import { LMDBEnvironment } from './lmdb-environment.ts';
import { replaceByCopy } from './shrink/compact-copy.ts';

const KEY = utf8('CurrentTerm');
/** Offsets in a meta page, and in the header of any page. */
const META = { pageBytes: 48, mainRoot: 136, lastPage: 144, transaction: 152, end: 160 };
const PAGE_TRANSACTION = 8;
const CORRUPT = { code: 'ERR_STORE_CORRUPT' };

async function shrink(path: string, opener: Opener): Promise<void> {
  const environment = await LMDBEnvironment.open(path, opener);
  await replaceByCopy(environment, (perform) => perform(), GENEROUS_MS);
  await environment.close();
}

describe.each([newLMDBStore, newWALStore])('%o', (openStore) => {
  /** Stores the terms 1 to 3, and returns the files from before and after the last commit. */
  async function setUp({ isShrunk = false } = {}) {
    const path = await temporaryDirectory(onTestFinished);
    const [dataPath, markPath] = [join(path, DATA_FILE), join(path, WATERMARK_FILE)];
    const store = await openStore({ path });
    for (const term of [1, 2]) await store.setUint64(KEY, term);
    await store.close();
    if (isShrunk) await shrink(path, openStore === newLMDBStore ? 'newLMDBStore' : 'newWALStore');
    const oldMark = await readFile(markPath);
    const reopened = await openStore({ path });
    const before = await readFile(dataPath);
    await reopened.setUint64(KEY, 3);
    const data = await readFile(dataPath);
    await reopened.close();
    const pageBytes = data.readUInt32LE(META.pageBytes);
    const idAt = (page: number) => data.readBigUInt64LE(page + META.transaction);
    const [older, newer] = idAt(0) < idAt(pageBytes) ? [0, pageBytes] : [pageBytes, 0];
    return {
      data,
      older,
      newerID: idAt(newer),
      newerRoot: Number(data.readBigUInt64LE(newer + META.mainRoot)) * pageBytes,
      /** Does what `mdb_env_write_meta` does after a failed write. */
      undo: () => before.copy(data, newer + META.lastPage, newer + META.lastPage, newer + META.end),
      async open({ isAcknowledged }: { isAcknowledged: boolean }) {
        await writeFile(dataPath, data);
        if (!isAcknowledged) await writeFile(markPath, oldMark);
        const opened = await openStore({ path });
        onTestFinished(() => opened.close());
        return opened;
      },
    };
  }

  it.each([false, true])('opens after an undone commit (root reused: %s)', async (isReused) => {
    const { data, newerRoot, undo, open } = await setUp();
    undo();
    if (isReused) data.fill(0xab, newerRoot, newerRoot + 2 * PAGE_TRANSACTION);
    const store = await open({ isAcknowledged: false });
    expect(store.getUint64(KEY)).toBe(2);
    await store.setUint64(KEY, 4);
    expect(store.getUint64(KEY)).toBe(4);
  });

  it('opens after an undone first commit to a compact copy', async (context) => {
    needs(context, 'Unix');
    const { undo, open } = await setUp({ isShrunk: true });
    undo();
    expect((await open({ isAcknowledged: false })).getUint64(KEY)).toBe(2);
  });

  it('refuses the same bytes if that commit was acknowledged', async () => {
    const { undo, open } = await setUp();
    undo();
    await expect(open({ isAcknowledged: true })).rejects.toMatchObject(CORRUPT);
  });

  it('refuses an older meta page whose corrupt ID makes it the newer one', async () => {
    const { data, older, newerID, open } = await setUp();
    data.writeBigUInt64LE(newerID + 1n, older + META.transaction);
    await expect(open({ isAcknowledged: false })).rejects.toMatchObject(CORRUPT);
  });
});
