import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { type Corruption, writeCorruptLMDB } from '../../dev/fixtures/store/corrupt-lmdb.ts';
import { commands } from '../../dev/fixtures/store/lmdb-blocks.ts';
import { DATA_FILE } from '../data-files.ts';
import { newLMDBStore } from './index.ts';
import { checkPages } from './lmdb-check.ts';
import { PageReader } from './page-reader.ts';

it.each<Corruption>(['cycle', 'shared leaf', 'shared value'])(
  'reports a %s and terminates, even if the caller continues after errors',
  async (corruption) => {
    const directory = await temporaryDirectory(onTestFinished);
    const file = await PageReader.open(await writeCorruptLMDB(directory, corruption));
    onTestFinished(() => file.close());
    const errors: unknown[] = [];
    const report = (error: unknown) => {
      if (errors.push(error) > 1000) throw new Error('the walk does not terminate');
    };
    for await (const _ of file.root(report));
    expect(errors[0]).toMatchObject({
      code: 'ERR_STORE_CORRUPT',
      message: expect.stringMatching(/^page \d+ is in use twice$/),
    });
  },
);

it('reports a branch page without children, instead of reading it as an empty tree', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const file = await PageReader.open(await writeCorruptLMDB(directory, 'empty branch'));
  onTestFinished(() => file.close());
  const errors: unknown[] = [];
  for await (const _ of file.root((error) => errors.push(error)));
  expect(errors).toMatchObject([
    { code: 'ERR_STORE_CORRUPT', message: `branch page ${file.meta.main.root} has no children` },
  ]);
});

it('lets the event loop run between slow reads, even for the values of one page', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const store = await newLMDBStore(directory);
  await store.storeLogs(commands(1, 20).map((log) => ({ ...log, data: new Uint8Array(40_000) })));
  await store.close();
  const file = await PageReader.open(join(directory, DATA_FILE));
  onTestFinished(() => file.close());
  let nowMs = 0;
  using _now = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 20));
  const read = vi.spyOn(file, 'read');
  const readsPerTurn: number[] = [];
  const count = (): void => {
    readsPerTurn.push(read.mock.calls.length);
    read.mockClear();
    immediate = setImmediate(count);
  };
  let immediate = setImmediate(count);
  await checkPages(file).finally(() => clearImmediate(immediate));
  expect(readsPerTurn.filter((reads) => reads > 0).length).toBeGreaterThan(20);
  expect(Math.max(...readsPerTurn)).toBeLessThanOrEqual(3);
});
