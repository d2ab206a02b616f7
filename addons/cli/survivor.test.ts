import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { KNOWN_SERVERS, writeRecord } from '../../raft/internal.ts';
import { readFailureFile, recordStartupFailure } from '../../store/failure-file.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { findDataPaths } from '../admin/stored/data-paths.ts';
import { readSurvivor, withStores } from './survivor.ts';

it.each([
  ['an LMDB', newLMDBStore],
  ['a WAL', newWALStore],
])('opens %s store without recording or overwriting a failure', async (_, open) => {
  const path = await temporaryDirectory(onTestFinished);
  await (await open({ path })).close();
  const paths = await findDataPaths(path);
  const readFailure = () => withStores(paths, async () => (await readFailureFile(path)).failure);
  expect(await readFailure()).toBeNull();
  await recordStartupFailure(path, new Error('a real failure'));
  expect((await readFailure())?.detail).toContain('a real failure');
});

it('reads the mark and the known voters, spelled as in a status', async () => {
  const path = await temporaryDirectory(onTestFinished);
  await (await newWALStore({ path })).close();
  const paths = await findDataPaths(path);
  await withStores(paths, async (stores) => {
    expect(await readSurvivor(paths, stores)).toMatchObject({ isNew: false, knownVoters: [] });
    await writeRecord(stores.stable, KNOWN_SERVERS, { isNew: true, voters: ['b\n'] });
    expect(await readSurvivor(paths, stores)).toMatchObject({ isNew: true, knownVoters: ['b\\n'] });
  });
});
