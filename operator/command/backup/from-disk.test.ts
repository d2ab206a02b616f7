import { mkdir, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { Configuration } from '../../../raft/configuration.ts';
import { newFileSnapshotStoreWithLogger } from '../../../snapshot/file/new-file-snapshot-store.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import { addressTransport } from '../../../testing/conformance/snapshot-store.ts';
import { verify } from '../verify.ts';
import { backUp } from './from-disk.ts';

let base = '';
let node = '';
let target = '';
beforeEach(async () => {
  base = await temporaryDirectory(onTestFinished);
  [node, target] = [join(base, 'node'), join(base, 'backups')];
});

async function snapshot(index: number): Promise<string> {
  const snapshots = await newFileSnapshotStoreWithLogger(node, 2, silentLogger);
  const sink = await snapshots.create(1, index, 1, new Configuration([]), 1, addressTransport);
  await sink.write(utf8(`state of ${index}`));
  await sink.close();
  return sink.id();
}

it('copies the newest snapshot of a node that has its store open', async () => {
  const store = await newWALStore({ path: join(node, 'raft') });
  try {
    await snapshot(4);
    const id = await snapshot(7);
    const told = `copied snapshot ${id}: the state up to entry 7, 10 bytes`;
    expect(await backUp(node, target)).toMatch(told);
    expect(await backUp(node, target)).toMatch(/\nit was taken 2\S+Z \(.+ ago\); later writes/);
    expect(await backUp(join(node, 'raft'), target)).toMatch(told);
    expect(await readdir(join(target, 'snapshots'))).toEqual([id]);
    expect((await verify(target)).isGood).toBe(true);
    const [found] = await (await newFileSnapshotStoreWithLogger(target, 1, silentLogger)).list();
    expect(found).toMatchObject({ id, index: 7 });
  } finally {
    await store.close();
  }
});

it('verify does not tell the owner of a damaged backup to remove a server', async () => {
  const id = await snapshot(7);
  await backUp(node, target);
  await writeFile(join(target, 'snapshots', id, 'state.bin'), 'state of 8');
  expect((await verify(target)).lines.at(-1)).toMatch(/^do: If this is a backup, use another/);
});

it('takes the one before when the newest is damaged, and leaves nothing half', async () => {
  const [whole, damaged] = [await snapshot(4), await snapshot(7)];
  const file = join(node, 'snapshots', damaged, 'state.bin');
  expect(await readFile(file, 'utf8')).toBe('state of 7');
  await writeFile(file, 'state of 8');
  expect(await backUp(node, target)).toMatch(`copied snapshot ${whole}`);
  expect(await readdir(join(target, 'snapshots'))).toEqual([whole]);
  await writeFile(join(node, 'snapshots', whole, 'state.bin'), '');
  await expect(backUp(node, target)).rejects.toThrow(/expected a whole snapshot in .*has 0/);
});

it('says what to do without a snapshot, and writes to no data of a node', async () => {
  const store = await newWALStore({ path: join(node, 'raft') });
  await store.close();
  await expect(backUp(node, target)).rejects.toThrow(/there is none yet; let the node take one/);
  await snapshot(4);
  await expect(backUp(node, node)).rejects.toThrow(/expected a directory for backups, got /);
});

it('writes to a directory with subdirectories that it cannot read', async () => {
  await snapshot(4);
  await mkdir(target);
  await symlink('theirs', join(target, 'theirs'));
  expect(await backUp(node, target)).toMatch('copied snapshot');
});

it('does not take an older snapshot because it cannot open the newest', async () => {
  await snapshot(4);
  const file = join(node, 'snapshots', await snapshot(7), 'meta.json');
  await rm(file);
  await symlink(file, file);
  await expect(backUp(node, target)).rejects.toThrow('ELOOP');
});

it('names the target if it cannot write there', async () => {
  await snapshot(4);
  await writeFile(target, '');
  await expect(backUp(node, target)).rejects.toThrow(/^ENOTDIR.*backups/);
});

it('writes to no directory that has several stores, or one that cannot be read', async () => {
  await snapshot(4);
  for (const name of ['a', 'b']) await (await newWALStore({ path: join(target, name) })).close();
  await expect(backUp(node, target)).rejects.toThrow(/expected a directory for backups, got /);
  const unreadable = join(base, 'unreadable');
  await mkdir(unreadable);
  await symlink('data.mdb', join(unreadable, 'data.mdb'));
  await expect(backUp(node, unreadable)).rejects.toThrow('ELOOP');
  expect([await readdir(target), await readdir(unreadable)]).toEqual([['a', 'b'], ['data.mdb']]);
});
