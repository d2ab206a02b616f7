import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import type { FileSystem } from '../../internal/files/file-system.ts';
import { nodeFileSystem } from '../../internal/files/node-file-system.ts';
import { DamagedDirectory } from './damaged-directory.ts';

it.each([0, 1, 2])('a start finishes a move that ended after %i renames', async (renames) => {
  const data = await temporaryDirectory(onTestFinished);
  for (const name of ['raft', 'snapshots', 'uploads', 'damaged/older']) {
    await mkdir(join(data, name), { recursive: true });
  }
  let left = renames;
  const rename: FileSystem['rename'] = async (from, to) => {
    if (left-- === 0) throw new Error('killed');
    await nodeFileSystem.rename(from, to);
  };
  const moving = new DamagedDirectory({ ...nodeFileSystem, rename }, data).moveAside();
  await expect(moving).rejects.toThrow('killed');
  for (const _ of ['first start', 'second start']) {
    expect(await new DamagedDirectory(nodeFileSystem, data).finishMove()).toBe(true);
    expect((await readdir(data)).sort()).toEqual(['damaged', 'uploads']);
    expect((await readdir(join(data, 'damaged'))).sort()).toEqual(['raft', 'snapshots']);
  }
});
