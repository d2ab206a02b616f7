import { cp, mkdir, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { open } from 'lmdb';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { utf8 } from '../../internal/bytes.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { Configuration } from '../../raft/configuration.ts';
import { LogType } from '../../raft/ports/log.ts';
import { KEY_CURRENT_TERM } from '../../raft/ports/stable.ts';
import { newFileSnapshotStoreWithLogger } from '../../snapshot/file/new-file-snapshot-store.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { addressTransport } from '../../testing/conformance/snapshot-store.ts';
import { NotADataDirectory } from '../admin/stored/data-paths.ts';
import { verify } from './verify.ts';

let directory = '';
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
});

/** Creates a node whose log starts right after its snapshot. */
async function compactedNode(name = 'raft'): Promise<void> {
  const store = await newLMDBStore({ path: join(directory, name) });
  const entry = {
    term: 1,
    type: LogType.LogCommand,
    data: utf8('x'),
    extensions: null,
    appendedAt: ZERO_TIME,
  };
  await store.storeLogs([5, 6, 7].map((index) => ({ ...entry, index })));
  await store.setUint64(KEY_CURRENT_TERM, 1);
  await store.close();
  const snapshots = await newFileSnapshotStoreWithLogger(directory, 1, silentLogger);
  const sink = await snapshots.create(1, 4, 1, new Configuration([]), 1, addressTransport);
  await sink.write(utf8('state'));
  await sink.close();
}

it("verifies all of a node's data, whichever of its directories is passed", async () => {
  await compactedNode();
  const whole = await verify(directory);
  expect(whole.isGood).toBe(true);
  expect(whole.lines).toContain('snapshots: 1 valid, 0 corrupt, 0 unfinished');
  expect(await verify(join(directory, 'raft'))).toEqual(whole);
  expect(await verify(join(directory, 'snapshots'))).toEqual(whole);
  const below = join(directory, 'other', 'snapshots');
  await cp(join(directory, 'snapshots'), below, { recursive: true });
  await rm(join(directory, 'snapshots'), { recursive: true });
  expect(await verify(directory)).toEqual(whole);
});

it('throws NotADataDirectory when a compacted log has no snapshot directory', async () => {
  await compactedNode();
  await rm(join(directory, 'snapshots'), { recursive: true });
  for (const path of [directory, join(directory, 'raft')]) {
    await expect(verify(path)).rejects.toThrow(/starts at 5, .*no directory "snapshots"/);
    await expect(verify(path)).rejects.toThrow(NotADataDirectory);
  }
});

it("rejects another application's database and accepts an unused store", async () => {
  await open({ path: directory, noSubdir: false }).close();
  expect((await verify(directory)).isGood).toBe(true);
  const theirs = open({ path: directory, noSubdir: false });
  await theirs.put('their key', 'their value');
  await theirs.close();
  const file = join(directory, 'data.mdb');
  await expect(verify(directory)).rejects.toThrow(`${file} is another program's database`);
  await writeFile(file, '');
  expect((await verify(directory)).isGood).toBe(true);
});

it('rejects a path that contains no data directory, or several', async () => {
  const nowhere = join(directory, 'none');
  await expect(verify(nowhere)).rejects.toThrow(`expected a directory, got ${nowhere}`);
  await expect(verify(directory)).rejects.toThrow(/found neither data\.mdb nor snapshots in/);
  await compactedNode();
  await compactedNode('other');
  const two = /expected the data directory of one node, got .*other.*, .*raft/;
  await expect(verify(directory)).rejects.toThrow(two);
});

it.for(['raft/data.mdb', 'raft', 'snapshots'])(
  'does not skip an unreadable %s',
  async (name, context) => {
    needs(context, 'symbolic links');
    await compactedNode();
    const path = join(directory, name);
    await rm(path, { recursive: true });
    // Even root cannot read a link to itself.
    await symlink(path, path);
    await expect(verify(directory)).rejects.toThrow('ELOOP');
  },
);

it('ignores an unreadable sibling directory', async (context) => {
  needs(context, 'symbolic links');
  await compactedNode();
  await symlink('secrets', join(directory, 'secrets'));
  expect((await verify(directory)).isGood).toBe(true);
});

it.for(['meta.json', 'state.bin'])(
  'does not report an unreadable %s as corrupt',
  async (name, context) => {
    needs(context, 'symbolic links');
    await compactedNode();
    const [id = ''] = await readdir(join(directory, 'snapshots'));
    const path = join(directory, 'snapshots', id, name);
    await rm(path);
    expect((await verify(directory)).isGood).toBe(false);
    await symlink(path, path);
    await expect(verify(directory)).rejects.toThrow('ELOOP');
  },
);

it('ignores lost+found in the snapshot directory', async () => {
  await compactedNode();
  await mkdir(join(directory, 'snapshots', 'lost+found'));
  expect((await verify(directory)).isGood).toBe(true);
});
