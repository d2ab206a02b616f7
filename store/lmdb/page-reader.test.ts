import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { type Corruption, writeCorruptLMDB } from '../../dev/fixtures/store/corrupt-lmdb.ts';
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
