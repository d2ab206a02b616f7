import {
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { voters } from '../../dev/fixtures/core.ts';
import { needs } from '../../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { logOf } from '../../dev/fixtures/runtime.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { NEEDED_SNAPSHOT, writeRecord } from '../../raft/ports/stable.ts';
import { newFileSnapshotStoreWithLogger } from '../../snapshot/file/new-file-snapshot-store.ts';
import { COPY_DIRECTORY } from '../../store/internal.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { newInmemTransport } from '../../transport/inmem-transport.ts';
import { labelAdvice } from '../admin/diagnosis/advice.ts';
import { remedyAdvice } from '../admin/stored/findings.ts';
import { verify } from './verify.ts';

const SECTOR_BYTES = 512;

it('detects a truncated log segment and a missing manifest', async (context) => {
  needs(context, 'symbolic links');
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
  expect(cut.lines.join('\n')).toMatch(/^bad: .*expected 5 entries starting at index 1, found 4/m);

  // A file that cannot be opened may be intact, so verify suggests no remedy.
  await rm(join(path, 'log', name));
  await symlink(name, join(path, 'log', name));
  await expect(verify(directory)).rejects.toThrow('ELOOP');

  await rm(join(path, 'data.mdb'));
  const lost = await verify(directory);
  expect(lost.isGood).toBe(false);
  expect(lost.lines.join('\n')).toMatch(/^bad: .*data\.mdb is corrupt on disk: it is missing/m);
});

it('does not take an unfinished copy for the data file that is lost', async () => {
  const path = await temporaryDirectory(onTestFinished);
  const store = await newLMDBStore(path);
  await store.storeLog(logOf(1, 1, 10));
  await store.close();
  await mkdir(join(path, COPY_DIRECTORY));
  await rename(join(path, 'data.mdb'), join(path, COPY_DIRECTORY, 'data.mdb'));
  const { lines } = await verify(path);
  expect(lines.join('\n')).toContain(`${join(path, 'data.mdb')} is corrupt`);
});

it.each([
  [2, 2, 0, 'none'],
  [3, 1, 0, 'none'],
  [3, 2, 3, 'none'],
  [3, 2, 2, 'replace-node'],
] as const)(
  'reports whether a snapshot at index 3 covers corrupt entry %i (next term %i, commit index %i)',
  async (corruptIndex, nextTerm, commitIndex, remedy) => {
    const directory = await temporaryDirectory(onTestFinished);
    const path = join(directory, 'raft');
    const store = await newWALStore({ path });
    await store.setUint64(new TextEncoder().encode('CurrentTerm'), nextTerm);
    for (let index = 1; index <= 5; index += 1) {
      store.stageCommitIndex(Math.min(commitIndex, index));
      await store.storeLog(logOf(index, index > 3 ? nextTerm : 1, 10));
    }
    await store.close();
    const snapshots = await newFileSnapshotStoreWithLogger(directory, 1, silentLogger);
    await (await snapshots.create(1, 3, 1, voters('a'), 1, newInmemTransport('a')[1])).close();
    const [name = ''] = await readdir(join(path, 'log'));
    const file = join(path, 'log', name);
    const at = (corruptIndex - 1) * SECTOR_BYTES + 48;
    await writeFile(file, (await readFile(file)).fill(0xff, at, at + 1));
    const advice = remedyAdvice(remedy, false).map(labelAdvice);
    const { lines } = await verify(directory);
    expect(lines.slice(-advice.length)).toEqual(advice);
    expect(lines.join('\n')).toContain(`bad: ${file}, index ${corruptIndex}: `);
  },
);

it('detects a missing snapshot after the entire log was compacted', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const store = await newWALStore({ path: join(directory, 'raft') });
  await writeRecord(store, NEEDED_SNAPSHOT, { index: 7, term: 2 });
  await store.close();
  await expect(verify(directory)).rejects.toThrow('If they are lost, create that directory');
  await mkdir(join(directory, 'snapshots'));
  const { lines } = await verify(directory);
  expect(lines.join('\n')).toMatch(/^bad: .*expected a snapshot up to entry 7 of term 2/m);
  expect(lines.join('\n')).not.toContain('data.mdb');
});

it.each([
  [5, 'drop-snapshot'],
  [7, 'replace-node'],
] as const)(
  'reports whether a log of 5 entries covers a corrupt snapshot at %i',
  async (index, remedy) => {
    const directory = await temporaryDirectory(onTestFinished);
    const store = await newWALStore({ path: join(directory, 'raft') });
    await store.setUint64(new TextEncoder().encode('CurrentTerm'), 1);
    await store.storeLogs([1, 2, 3, 4, 5].map((at) => logOf(at, 1, 10)));
    await store.close();
    const snapshots = await newFileSnapshotStoreWithLogger(directory, 1, silentLogger);
    const sink = await snapshots.create(1, index, 1, voters('a'), 1, newInmemTransport('a')[1]);
    await sink.close();
    await writeFile(join(directory, 'snapshots', sink.id(), 'state.bin'), 'corrupt');
    const advice = remedyAdvice(remedy, false).map(labelAdvice);
    expect((await verify(directory)).lines.slice(-advice.length)).toEqual(advice);
  },
);
