import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { SYNC_STEP_BYTES } from '../../../internal/files/bulk-file.ts';
import { Configuration } from '../../../raft/configuration.ts';
import { moveAside } from '../../admin/reset/move-aside.ts';
import { saveBackup, withFile } from './pipes.ts';

/** The file's size at each fsync. The spy must be in place before the modules are loaded. */
const syncedSizes = await vi.hoisted(async () => {
  const { default: fs } = await import('node:fs');
  const sizes: number[] = [];
  vi.spyOn(fs, 'fsync').mockImplementation((fd, done) => {
    sizes.push(fs.fstatSync(fd).size);
    done(null);
  });
  return sizes;
});

const STATE = randomBytes(2.5 * SYNC_STEP_BYTES);
const STEPS = expect.arrayContaining([SYNC_STEP_BYTES, 2 * SYNC_STEP_BYTES]);

let path = '';
beforeEach(async ({ onTestFinished }) => {
  path = join(await temporaryDirectory(onTestFinished), 'file');
  fs.writeFileSync(path, STATE);
  syncedSizes.length = 0;
});

function openDescriptor(): string {
  const fd = fs.openSync(path, 'r+');
  onTestFinished(() => fs.closeSync(fd));
  return `/dev/fd/${fd}`;
}

function save(file: string): Promise<void> {
  const members = {
    configuration: new Configuration([]),
    configurationIndex: 1,
    peers: new Uint8Array(),
  };
  const meta = { version: 1, id: 'a', index: 1, term: 1, size: STATE.length, ...members };
  return saveBackup(file, { meta, state: Readable.from([STATE]), cluster: '', time: new Date() });
}

it('syncs a backup file in steps', async () => {
  await save(path);
  expect(syncedSizes).toEqual(STEPS);
});

it.runIf(process.platform === 'linux')('syncs a redirected backup in steps', async () => {
  await save(openDescriptor());
  expect(syncedSizes).toEqual(STEPS);
});

it.runIf(process.platform === 'linux')('syncs the copy of a piped backup in steps', async () => {
  await withFile(openDescriptor(), async () => {});
  expect(syncedSizes).toEqual(STEPS);
});

it('syncs in steps when a reset moves a file to another disk', async () => {
  const error = Object.assign(new Error('another disk'), { code: 'EXDEV' });
  vi.spyOn(fs.promises, 'rename').mockRejectedValueOnce(error);
  await moveAside([], [{ from: path, to: `${path}.moved` }]);
  expect(syncedSizes).toEqual(STEPS);
  expect(fs.readFileSync(`${path}.moved`).equals(STATE)).toBe(true);
});
