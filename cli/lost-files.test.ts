import { readdir, rm, symlink, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { logOf } from '../dev/fixtures/runtime.ts';
import { newWALStore } from '../store/wal/index.ts';
import { verify } from './verify.ts';

const SECTOR_BYTES = 512;

it('finds that a file of the log ends too early, or that its list is gone', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const path = join(directory, 'raft');
  const store = await newWALStore({ path });
  await store.setUint64(new TextEncoder().encode('CurrentTerm'), 1);
  for (let index = 1; index <= 5; index += 1) await store.storeLog(logOf(index, 1, 10));
  await store.close();
  expect((await verify(directory)).isGood).toBe(true);

  const [name = ''] = await readdir(join(path, 'log'));
  await truncate(join(path, 'log', name), 4 * SECTOR_BYTES);
  const cut = await verify(directory);
  expect(cut.isGood).toBe(false);
  expect(cut.lines.join('\n')).toMatch(/^bad: .*expected 5 entries from 1 on, found 4/m);

  // A file that cannot be opened may be whole, so there is no advice.
  await rm(join(path, 'log', name));
  await symlink(name, join(path, 'log', name));
  await expect(verify(directory)).rejects.toThrow('ELOOP');

  await rm(join(path, 'data.mdb'));
  const lost = await verify(directory);
  expect(lost.isGood).toBe(false);
  expect(lost.lines.join('\n')).toMatch(/^bad: .*data\.mdb is damaged on disk: it is missing/m);
});
