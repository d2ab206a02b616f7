import { readdir, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { logOf } from '../../dev/fixtures/runtime.ts';
import { utf8 } from '../../internal/bytes.ts';
import { IDENTITY } from '../../raft/ports/stable.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { PageReader } from '../../store/lmdb/page-reader.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { readStoredRecord } from '../admin/stored/read-store.ts';
import { selectFromDirectory } from './log/select-entries.ts';
import { verify } from './verify.ts';

async function createStore(open: typeof newWALStore | typeof newLMDBStore, dataBytes = 10) {
  const directory = await temporaryDirectory(onTestFinished);
  const path = join(directory, 'raft');
  const store = await open({ path });
  await store.setUint64(utf8('CurrentTerm'), 1);
  for (const index of [1, 2, 3]) await store.storeLog(logOf(index, 1, dataBytes));
  await store.close();
  return { directory, path };
}

function list(directory: string) {
  return selectFromDirectory(directory, { from: null, count: 10 }, (text) => expect.fail(text));
}

it('rejects a segmentBytes above 1 GiB', async () => {
  const path = await temporaryDirectory(onTestFinished);
  await expect(newWALStore({ path, segmentBytes: 2 ** 30 + 1 })).rejects.toMatchObject({
    code: 'ERR_INVALID_ARGUMENT',
  });
  await (await newWALStore({ path, segmentBytes: 2 ** 30 })).close();
});

it('verifies and lists a segment above 2 GiB', async (context) => {
  context.skip(process.platform === 'win32', 'requires sparse files');
  const { directory, path } = await createStore(newWALStore, 700_000);
  const [name = ''] = await readdir(join(path, 'log'));
  await truncate(join(path, 'log', name), 5 * 2 ** 30);
  expect((await verify(directory)).lines.at(-1)).toBe('ok');
  expect(await list(directory)).toMatchObject({ firstIndex: 1, lastIndex: 3 });
});

it.each([newWALStore, newLMDBStore])(
  'does not report a failed allocation in any read as corruption (%o)',
  async (open) => {
    const { directory, path } = await createStore(open);
    const failure = new RangeError('Array buffer allocation failed');
    const { read } = PageReader.prototype;
    let readsLeft = 0;
    const spy = vi.spyOn(PageReader.prototype, 'read');
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(function (this: PageReader, ...args) {
      readsLeft -= 1;
      if (readsLeft === 0) throw failure;
      return read.apply(this, args);
    });
    const record = () => readStoredRecord([join(path, 'data.mdb')], IDENTITY);
    for (const command of [() => verify(directory), () => list(directory), record]) {
      readsLeft = 0;
      const intact = await command();
      const reads = -readsLeft;
      expect(reads).toBeGreaterThan(0);
      for (let failing = 1; failing <= reads; failing += 1) {
        readsLeft = failing;
        expect([intact, failure]).toContainEqual(await command().catch((error) => error));
      }
    }
  },
);

it('reports a manifest that is not JSON as corruption', async () => {
  const { directory, path } = await createStore(newLMDBStore);
  const store = await newLMDBStore({ path });
  await store.set(utf8('LogSegments'), utf8('['));
  await store.close();
  expect((await verify(directory)).lines.join('\n')).toMatch(/^bad: .*manifest is corrupt/m);
});
