import { chmod, lstat, mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { moveAside } from '../admin/reset/move-aside.ts';
import { durableMap, replicatedMap, restoreReplica, startReplica } from '../replica/index.ts';

let root = '';
beforeEach(async (test) => {
  needs(test, 'Unix');
  root = await temporaryDirectory(onTestFinished);
  // A stricter umask would hide a missing mode.
  const umask = process.umask(0o022);
  return () => void process.umask(umask);
});

/** Lists everything below `root` that is not a 0700 directory or a 0600 file. */
async function exposed(): Promise<string[]> {
  const found: string[] = [];
  for (const name of await readdir(root, { recursive: true })) {
    const stats = await lstat(join(root, name));
    const mode = stats.mode & 0o777;
    if (mode !== (stats.isDirectory() ? 0o700 : 0o600)) found.push(`${name} ${mode.toString(8)}`);
  }
  return found.sort();
}

it('keeps the files of a replica and of a restored backup private', async () => {
  const replica = await startReplica({
    cluster: 'c',
    id: 'a',
    peers: { a: await freeAddress() },
    data: join(root, 'data'),
    machine: replicatedMap(),
    machines: { disk: durableMap(join(root, 'map')) },
    logger: silentLogger,
  });
  const backup = join(root, 'backup');
  try {
    await replica.init(GENEROUS_MS);
    await replica.apply({ set: ['password', 'correct-horse'] }, GENEROUS_MS);
    await writeFile(backup, await replica.backup(GENEROUS_MS), { mode: 0o600 });
  } finally {
    await replica.close();
  }
  await restoreReplica({ backup, data: join(root, 'restored') });
  expect(await exposed()).toEqual([]);
});

it('leaves the modes of an existing directory and its files alone', async () => {
  const path = join(root, 'raft');
  await mkdir(path, 0o750);
  await (await newLMDBStore({ path })).close();
  expect(await exposed()).toEqual(['raft 750']);
  const names = (await readdir(path)).sort();
  for (const name of names) await chmod(join(path, name), 0o660);
  await (await newLMDBStore({ path })).close();
  expect(await exposed()).toEqual(['raft 750', ...names.map((name) => `raft/${name} 660`)]);
});

it('keeps the marker and the destination of an interrupted reset private', async () => {
  const from = join(root, 'log');
  await writeFile(from, '', { mode: 0o600 });
  const moves = [
    { from, to: join(root, 'aside/log') },
    { from: join(root, 'aside'), to: join(root, 'aside/into-itself') },
  ];
  await expect(moveAside([root], moves)).rejects.toMatchObject({ code: 'EINVAL' });
  expect(await exposed()).toEqual([]);
});
