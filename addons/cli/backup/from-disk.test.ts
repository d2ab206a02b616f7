import { existsSync } from 'node:fs';
import { mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { needs } from '../../../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { Configuration } from '../../../raft/configuration.ts';
import { NEEDED_SNAPSHOT, writeRecord } from '../../../raft/ports/stable.ts';
import { newFileSnapshotStoreWithLogger } from '../../../snapshot/file/new-file-snapshot-store.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import { addressTransport } from '../../../testing/conformance/snapshot-store.ts';
import { readArchiveFile } from '../../admin/archive/archive-file.ts';
import { backUp } from './from-disk.ts';

let base = '';
let node = '';
let target = '';
beforeEach(async () => {
  base = await temporaryDirectory(onTestFinished);
  node = join(base, 'node');
  target = join(base, 'backups');
});

async function snapshot(index: number): Promise<string> {
  const snapshots = await newFileSnapshotStoreWithLogger(node, 2, silentLogger);
  const sink = await snapshots.create(1, index, 1, new Configuration([]), 1, addressTransport);
  await sink.write(utf8(`state of ${index}`));
  await sink.close();
  return sink.id();
}

const saved = () =>
  readArchiveFile(target, async (one) => ({ ...one, state: await text(one.state) }));

it('saves the newest snapshot of a node that has its store open', async () => {
  const store = await newWALStore({ path: join(node, 'raft') });
  onTestFinished(() => store.close());
  await snapshot(4);
  const id = await snapshot(7);
  const told = `saved snapshot ${id}: 10 B of state up to entry 7`;
  expect(await backUp(join(node, 'raft'), target)).toMatch(told);
  expect(await backUp(node, target)).toMatch(/\nit was taken 2\S+Z \(.+ ago\); later writes/);
  expect(await saved()).toMatchObject({
    meta: { id, index: 7 },
    isStale: true,
    state: 'state of 7',
  });
});

it.each(['state.bin', 'meta.json', 'missing'])(
  'falls back to an older snapshot only with --stale (%s)',
  async (fault) => {
    const whole = await snapshot(4);
    const newest = join(node, 'snapshots', await snapshot(7));
    if (fault === 'missing') {
      const store = await newWALStore({ path: join(node, 'raft') });
      await writeRecord(store, NEEDED_SNAPSHOT, { index: 7, term: 1 });
      await store.close();
      await rm(newest, { recursive: true });
    } else await writeFile(join(newest, fault), 'state of 8');
    const lost = 'up to entry 7, is corrupt or missing';
    await expect(backUp(node, target)).rejects.toThrow(new RegExp(`${lost}.*add --stale`, 's'));
    expect(existsSync(target)).toBe(false);
    const summary = await backUp(node, target, true);
    expect(summary).toMatch(new RegExp(`^saved snapshot ${whole}.*STALE: .*${lost}`, 's'));
    expect((await saved()).state).toBe('state of 4');
  },
);

it('ignores a corrupt snapshot that is older than the one it saves', async () => {
  await writeFile(join(node, 'snapshots', await snapshot(4), 'meta.json'), '');
  await snapshot(7);
  expect(await backUp(node, target)).not.toMatch('STALE');
});

it('fails if every snapshot is corrupt', async () => {
  await writeFile(join(node, 'snapshots', await snapshot(4), 'state.bin'), '');
  await expect(backUp(node, target)).rejects.toThrow(/cannot find a valid snapshot in .*got 0/);
});

it('advises a link without a snapshot directory, and a snapshot if it is empty', async () => {
  const store = await newWALStore({ path: join(node, 'raft') });
  await store.close();
  await expect(backUp(node, target)).rejects.toThrow(/no directory "snapshots".*symbolic link/);
  await mkdir(join(node, 'snapshots'));
  await expect(backUp(node, target)).rejects.toThrow(/there is none yet; take one/);
});

it('does not fall back to an older snapshot after an I/O error', async (context) => {
  needs(context, 'symbolic links');
  await snapshot(4);
  const file = join(node, 'snapshots', await snapshot(7), 'meta.json');
  await rm(file);
  await symlink(file, file);
  await expect(backUp(node, target)).rejects.toThrow('ELOOP');
});

it('reports the target path when it is not writable', async () => {
  await snapshot(4);
  await writeFile(target, '');
  await expect(backUp(node, join(target, 'x'))).rejects.toThrow(/^ENOTDIR.*backups/);
});
