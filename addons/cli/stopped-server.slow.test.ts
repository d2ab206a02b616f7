import fs, { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { quorate } from '../../dev/fixtures/admin/admin-cluster.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { ListFSM, logOf } from '../../dev/fixtures/runtime.ts';
import { defaultConfig, newRaft } from '../../index.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { Configuration } from '../../raft/configuration.ts';
import { DATABASES, IDENTITY, KEY_CURRENT_TERM, writeRecord } from '../../raft/ports/stable.ts';
import { newFileSnapshotStoreWithLogger } from '../../snapshot/file/new-file-snapshot-store.ts';
import { recordStartupFailure } from '../../store/failure-file.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { newInmemTransport } from '../../transport/inmem-transport.ts';
import { needsReset } from '../replica/index.ts';

const CLUSTER_ID = 'ab'.repeat(16);
let directory = '';
let path = '';

// One of two voters, with a 2 MB snapshot. Nothing listens at either address.
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
  path = join(directory, 'raft');
  const store = await newWALStore({ path });
  await store.setUint64(KEY_CURRENT_TERM, 1);
  await writeRecord(store, IDENTITY, { clusterID: CLUSTER_ID, serverID: 'a' });
  for (const index of [1, 2, 3]) await store.storeLog(logOf(index, 1, 10));
  await store.close();
  const members = new Configuration([
    { id: 'a', address: '127.0.0.1:1' },
    { id: 'b', address: '127.0.0.1:2' },
  ]);
  const snapshots = await newFileSnapshotStoreWithLogger(directory, 1, silentLogger);
  const sink = await snapshots.create(1, 3, 1, members, 1, newInmemTransport('a')[1]);
  await sink.write(new Uint8Array(2_000_000));
  await sink.close();
});

async function markDatabases(mark: string[] | 'recovering'): Promise<void> {
  const store = await newWALStore({ path });
  await writeRecord(store, DATABASES, mark);
  await store.close();
}

async function expectRecoveryRejected(reason: RegExp): Promise<void> {
  const { code, err } = await quorate('recover', directory, '--yes');
  expect([code, err]).toEqual([1, expect.stringMatching(reason)]);
  expect((await quorate('recover', directory, '--cancel')).err).toMatch('no recovery is pending');
}

it('rejects a recovery after an interrupted recoverCluster()', async () => {
  await markDatabases('recovering');
  await expectRecoveryRejected(/recoverCluster\(\) did not finish/);
});

it('rejects a recovery if the last startup rejected the database', async () => {
  await recordStartupFailure(path, new RaftError('ERR_STATE_CORRUPT', 'the database is empty'));
  await expectRecoveryRejected(/the database is empty.*start the server once/s);
  const { code, err } = await quorate('recover', directory, '--copy');
  expect([code, err]).toEqual([1, expect.not.stringContaining('start the server')]);
});

it('rejects a recovery with a corrupt durableMap', async () => {
  await markDatabases(['']);
  await mkdir(join(directory, 'map'));
  await writeFile(join(directory, 'map', 'map-1.mdb'), 'garbage');
  await expectRecoveryRejected(/durableMap.*cannot be opened/);
});

it('rejects a recovery until there is space for its snapshot', async () => {
  await recordStartupFailure(path, new RaftError('ERR_STORE_FULL', 'no space left'));
  const disk = { ...(await fs.statfs(directory)), blocks: 9000, bavail: 1500, frsize: 1000 };
  const statfs = vi.spyOn(fs, 'statfs').mockResolvedValue(disk);
  syncBuiltinESMExports();
  onTestFinished(() => {
    statfs.mockRestore();
    syncBuiltinESMExports();
  });
  await expectRecoveryRejected(/needs about 2.* MB/);
  disk.bavail = 3000;
  expect((await quorate('recover', directory, '--yes')).code).toBe(0);
});

it('reports the size of the data that a reset sets aside, and when to delete it', async () => {
  const { out } = await quorate('reset', directory, '--accept-data-loss', CLUSTER_ID);
  expect(out).toMatch(/^moved: to .*aside.*\nsize: [\d.]+ MB/m);
  expect(out).toMatch(/only copy.*Delete it only after/);
});

it('mentions the aside directory when the disk is full', async () => {
  await recordStartupFailure(path, new RaftError('ERR_STORE_FULL', 'no space left'));
  expect((await quorate('status', directory, '--json')).out).toContain('`aside`');
});

it('reports the bounds of a corrupt log as null', async () => {
  const [name = ''] = await readdir(join(path, 'log'));
  const segment = join(path, 'log', name);
  await writeFile(segment, (await readFile(segment)).fill(0xff, 48, 49));
  const { code, out } = await quorate('log', directory, '--json');
  expect([code, JSON.parse(out)]).toMatchObject([1, { firstIndex: null, lastIndex: null }]);
});

/** Starts a node whose FSM cannot parse the newest snapshot, and returns the startup error. */
async function failToRestore(hasOlderSnapshot: boolean): Promise<unknown> {
  const store = await newWALStore({ path });
  const snapshots = await newFileSnapshotStoreWithLogger(directory, 2, silentLogger);
  const [, transport] = newInmemTransport('a');
  if (hasOlderSnapshot) {
    const members = new Configuration([{ id: 'a', address: 'a' }]);
    const older = await snapshots.create(1, 1, 1, members, 1, transport);
    await older.write(Buffer.from('[]'));
    await older.close();
  }
  await store.deleteRange(1, 2);
  const config = { ...defaultConfig(), localID: 'a', logger: silentLogger };
  const starting = newRaft(config, new ListFSM(), store, store, snapshots, transport);
  const error = await starting.catch((thrown: unknown) => thrown);
  await store.close();
  return error;
}

it('advises fixing restore() before a reset if only the newest snapshot is unrestorable', async () => {
  const error = await failToRestore(true);
  expect(error).toMatchObject({
    code: 'ERR_STATE_CORRUPT',
    message: expect.stringMatching(/^failed to restore.*missing\. Keep.*cannot-be-restored$/s),
  });
  expect(needsReset(error)).toBe(false);

  const { out } = await quorate('status', directory);
  const runbooks = new Set(out.match(/#[\w-]+/g));
  expect([...runbooks]).toEqual(['#a-snapshot-cannot-be-restored', '#reset-a-server']);
});

it.for([
  ['every snapshot', false],
  ['the newest snapshot', true],
] as const)('recovers only a copy after restore() rejected %s', async ([, hasOlderSnapshot]) => {
  await failToRestore(hasOlderSnapshot);
  await expectRecoveryRejected(/keep this data.*#a-snapshot-cannot-be-restored/s);
  expect(await quorate('recover', directory, '--copy')).toMatchObject({ code: 0 });
});
