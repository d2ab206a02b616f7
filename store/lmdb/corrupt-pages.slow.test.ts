import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { pageBytesOf, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { utf8 } from '../../internal/bytes.ts';
import { standardError } from '../../internal/log/log-output.ts';
import { newLog } from '../../raft/ports/log.ts';
import { DATA_FILE } from '../data-files.ts';
import { newWALStore } from '../wal/index.ts';
import { newLMDBStore } from './index.ts';
import { checkPages } from './lmdb-check.ts';
import { decodeName, type PageNode } from './lmdb-pages.ts';
import { databaseOf, type Page, PageReader } from './page-reader.ts';

const NODE_HEADER_BYTES = 8;
const PAGE_TRANSACTION_OFFSET = 8;
const PAGE_FREE_START_OFFSET = 20;
const KEY = utf8('CurrentTerm');

/** The file offsets of a node's fields. */
interface Offsets {
  readonly size: number;
  readonly key: number;
  readonly value: number;
}

/** Returns a closed store with a term and 40 entries, which LMDB stores in several leaf pages. */
async function writeStore(open: typeof newWALStore | typeof newLMDBStore): Promise<string> {
  const path = await temporaryDirectory(onTestFinished);
  const store = await open(path);
  const data = new Uint8Array((await pageBytesOf(join(path, DATA_FILE))) / 8);
  // Entries that are not consecutive get a block each.
  const stride = open === newLMDBStore ? 2 : 1;
  await store.storeLogs(
    Array.from({ length: 40 }, (_, at) => newLog({ index: 1 + stride * at, term: 1, data })),
  );
  await store.setUint64(KEY, 7);
  await store.close();
  return path;
}

async function withReader<T>(path: string, read: (file: PageReader) => Promise<T>): Promise<T> {
  const file = await PageReader.open(join(path, DATA_FILE));
  return read(file).finally(() => file.close());
}

function failOnCorruption(error: unknown): never {
  throw error;
}

/** Locates the nodes of the free tree, the main tree or a named database, in key order. */
function locate(path: string, name: string, kind: 'leaf' | 'branch'): Promise<Offsets[]> {
  return withReader(path, async (file) => {
    const { free, main, pageBytes } = file.meta;
    let tree = name === 'free' ? free : main;
    for await (const page of file.pages(main, failOnCorruption)) {
      const entry = page.entries.find(({ key }) => decodeName(key) === name);
      tree = (entry && databaseOf(entry, page)) ?? tree;
    }
    const offsetsOf = ({ number }: Page, { dataAt, key }: PageNode): Offsets => {
      const value = number * pageBytes + dataAt;
      return { size: value - key.length - NODE_HEADER_BYTES, key: value - key.length, value };
    };
    const found: Offsets[] = [];
    for await (const page of file.pages(tree, failOnCorruption)) {
      if (page.entries.length > 0 !== (kind === 'leaf')) continue;
      found.push(...page.nodes.map((node) => offsetsOf(page, node)));
    }
    return found;
  });
}

async function flip(path: string, offset: number | undefined, bit: number): Promise<void> {
  if (offset === undefined) throw new Error('expected a node');
  const bytes = await readFile(join(path, DATA_FILE));
  const at = offset + Math.floor(bit / 8);
  bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << (bit % 8)), at);
  await writeFile(join(path, DATA_FILE), bytes);
}

/** Checks that each flip is detected, and undoes it. */
async function expectDetected(path: string, offset: number | undefined, bits: readonly number[]) {
  for (const bit of bits) {
    await flip(path, offset, bit);
    const checked = expect(withReader(path, checkPages), `bit ${bit}`);
    await checked.rejects.toMatchObject({ code: 'ERR_STORE_CORRUPT' });
    await flip(path, offset, bit);
  }
  await withReader(path, checkPages);
}

describe('the page checks', () => {
  it('accept a value that has kept its overflow pages after it shrank', async () => {
    const path = await temporaryDirectory(onTestFinished);
    const store = await newLMDBStore(path);
    await store.setMany([400_000, 5].map((size) => ({ key: KEY, value: new Uint8Array(size) })));
    await store.close();
    const reopened = await newLMDBStore(path);
    expect(reopened.get(KEY)).toHaveLength(5);
    await reopened.close();
  });

  it('detect a flipped bit in the length of a value', async () => {
    const path = await writeStore(newLMDBStore);
    await expectDetected(path, (await locate(path, 'logs', 'leaf'))[1]?.size, [1, 4, 6, 8]);
  });

  it('detect a flipped bit in the key of a free list', async () => {
    const path = await writeStore(newLMDBStore);
    const lists = await locate(path, 'free', 'leaf');
    for (const list of lists) await expectDetected(path, list.key, [4, 20, 63]);
    expect(lists).not.toEqual([]);
  });

  it('detect a page that is newer than the meta page', async () => {
    const path = await writeStore(newLMDBStore);
    const { free, pageBytes } = await withReader(path, async ({ meta }) => meta);
    await flip(path, (free.root ?? 0) * pageBytes + PAGE_TRANSACTION_OFFSET, 20);
    await expect(withReader(path, checkPages)).rejects.toThrow(/page \d+ is newer than the meta/);
  });

  it('detect a flipped bit in the key of a branch page', async () => {
    const path = await writeStore(newLMDBStore);
    // Log keys are big-endian, so these are bits of the index's last byte.
    await expectDetected(path, (await locate(path, 'logs', 'branch'))[2]?.key, [59, 60, 61]);
  });
});

describe.each([
  ['newLMDBStore', newLMDBStore],
  ['newWALStore', newWALStore],
])('%s with skipPageChecks', (_name, open) => {
  function captureStandardError(): () => string {
    const write = vi.spyOn(standardError(), 'write').mockReturnValue(undefined);
    onTestFinished(() => write.mockRestore());
    return () => write.mock.calls.map(([text]) => text).join('');
  }

  it('opens a store that fails them, and warns every time', async () => {
    const path = await writeStore(open);
    await flip(path, (await locate(path, 'free', 'leaf')).at(-1)?.key, 20);
    await expect(open(path)).rejects.toThrow(
      /majority .* reset.* copy .* once with skipPageChecks/,
    );
    const logged = captureStandardError();
    for (const starts of [1, 2]) {
      const store = await open({ path, skipPageChecks: true });
      expect([store.getUint64(KEY), (await store.getLog(1)).index]).toEqual([7, 1]);
      await store.close();
      expect(logged().match(/WARN.*skipping the page checks/g)).toHaveLength(starts);
    }
  });

  it.each<[string, (path: string) => Promise<void>]>([
    [
      'database name',
      async (path) => flip(path, (await locate(path, 'main', 'leaf')).at(-1)?.key, 0),
    ],
    [
      'number of stable keys',
      async (path) => {
        const [{ key = 0 } = {}] = await locate(path, 'stable', 'leaf');
        const file = join(path, DATA_FILE);
        const countAt = key - (key % (await pageBytesOf(file))) + PAGE_FREE_START_OFFSET;
        const bytes = await readFile(file);
        bytes.writeUInt16LE(bytes.readUInt16LE(countAt) - 2, countAt);
        await writeFile(file, bytes);
      },
    ],
    ['meta page', (path) => flip(path, 24, 0)],
    ['checksum', async (path) => flip(path, (await locate(path, 'stable', 'leaf'))[0]?.value, 16)],
    [
      'watermark',
      async (path) => {
        const older = await readFile(join(path, DATA_FILE));
        const store = await open(path);
        await store.setUint64(KEY, 8);
        await store.close();
        await rm(join(path, 'lock.mdb'));
        await writeFile(join(path, DATA_FILE), older);
      },
    ],
  ])('still checks the %s', async (_what, damage) => {
    const path = await writeStore(open);
    await damage(path);
    captureStandardError();
    const opening = open({ path, skipPageChecks: true });
    await expect(opening).rejects.toMatchObject({ code: 'ERR_STORE_CORRUPT' });
    await expect(opening).rejects.not.toThrow('skipPageChecks');
  });

  it('rejects a value that is not a boolean', async () => {
    const options = JSON.parse('{ "path": "unused", "skipPageChecks": "false" }');
    await expect(open(options)).rejects.toMatchObject({ code: 'ERR_INVALID_ARGUMENT' });
  });
});
