import fs from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { devNull, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { nodeFileSystem } from './node-file-system.ts';

it('reads and writes more bytes than Node.js takes at once', async (context) => {
  needs(context, 'Unix'); // the null device of Windows cannot be synced
  const bytes = new Uint8Array(2 ** 31 + 1);
  const file = await nodeFileSystem.edit(devNull);
  await file.write(bytes, 0);
  expect(await file.read(bytes, 0)).toBe(0);
  await file.close();
});

it('syncs the name of a directory that a killed process may have made', async () => {
  const path = await mkdtemp(join(tmpdir(), 'quorate-'));
  onTestFinished(() => rm(path, { recursive: true }));
  const sync = vi.spyOn(fs, 'fsync');
  onTestFinished(() => sync.mockRestore());
  vi.resetModules();
  const fresh = await import('./node-file-system.ts');
  await fresh.nodeFileSystem.makeDirectory(path);
  expect(sync).toHaveBeenCalledOnce();
});
