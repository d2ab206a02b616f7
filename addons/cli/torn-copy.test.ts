import { copyFile, mkdir, open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { pageBytesOf, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { utf8 } from '../../internal/bytes.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { verify } from './verify.ts';

it('detects a store file that was copied while being written', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const source = join(directory, 'source');
  const copy = join(directory, 'copy');
  const store = await newLMDBStore({ path: source });
  const metaBytes = 2 * (await pageBytesOf(join(source, 'data.mdb')));
  const beginnings: Buffer[] = [];
  for (let value = 0; value < 6; value += 1) {
    await store.setUint64(utf8('key'), value);
    const bytes = await readFile(join(source, 'data.mdb'));
    beginnings.push(bytes.subarray(0, metaBytes));
  }
  await store.close();
  await mkdir(copy);
  await copyFile(join(source, 'data.mdb'), join(copy, 'data.mdb'));
  const file = await open(join(copy, 'data.mdb'), 'r+');
  await file.write(beginnings[1] ?? Buffer.alloc(0), 0, metaBytes, 0);
  await file.close();
  await expect(newLMDBStore({ path: copy })).rejects.toMatchObject({ code: 'ERR_STORE_CORRUPT' });
  const { isGood, lines } = await verify(copy);
  expect(isGood).toBe(false);
  expect(lines.join('\n')).toMatch(/^bad: .*data\.mdb: .*page \d+/m);
  expect((await verify(source)).isGood).toBe(true);
});
