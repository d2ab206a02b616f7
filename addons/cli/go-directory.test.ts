import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { LogType } from '../../raft/ports/log.ts';
import { KEY_CURRENT_TERM } from '../../raft/ports/stable.ts';
import { newFileSnapshotStore } from '../../snapshot/index.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { replicatedMap, startReplica } from '../replica/index.ts';
import { openDirectory } from '../replica/open-directory.ts';
import { verify } from './verify.ts';

const BOLT_START = Buffer.from('00000000000000000400000000000000edda0ced02000000', 'hex');
const BOLT_FILE = Buffer.concat([BOLT_START], 4096);

async function directoryWith(file: string, bytes = BOLT_FILE): Promise<string> {
  const data = await temporaryDirectory(onTestFinished);
  await mkdir(join(data, 'snapshots'));
  await mkdir(dirname(join(data, file)), { recursive: true });
  await writeFile(join(data, file), bytes);
  return data;
}

function refusal(file: string, kind: string) {
  const message = expect.stringMatching(`${file} is a ${kind} file .*quorate import FROM TO`);
  return { code: 'ERR_STORE_FORMAT', message };
}

it.each([
  ['raft.db', 'BoltDB'],
  ['raft', 'BoltDB'],
  ['raft/logs.dat', 'BoltDB'],
  ['raft/wal/wal-meta.db', 'raft-wal'],
  ['raft/00000000000000000001-0000000000000000.wal', 'raft-wal'],
])(
  'rejects opening a store in a Go directory containing %s, and writes nothing',
  async (file, kind) => {
    const data = await directoryWith(file);
    const before = await readdir(data, { recursive: true });
    for (const open of [newWALStore, newLMDBStore]) {
      await expect(open({ path: join(data, 'raft') })).rejects.toMatchObject(refusal(file, kind));
    }
    expect(await readdir(data, { recursive: true })).toEqual(before);
  },
);

it.each([
  ['raft.db', 'BoltDB'],
  ['wal/wal-meta.db', 'raft-wal'],
  ['raft/wal/wal-meta.db', 'raft-wal'],
])(
  'rejects a Go directory containing %s in the snapshot store, startReplica and verify',
  async (file, kind) => {
    const data = await directoryWith(file);
    const before = await readdir(data, { recursive: true });
    const peers = { a: '127.0.0.1:7401' };
    for (const start of [
      () => newFileSnapshotStore(data, 1),
      () => startReplica({ cluster: 'test', id: 'a', peers, data, machine: replicatedMap() }),
      () => verify(data),
      () => verify(join(data, 'snapshots')),
    ]) {
      await expect(start()).rejects.toMatchObject(refusal(file, kind));
    }
    expect(await readdir(data, { recursive: true })).toEqual(before);
  },
);

it('detects Go files by content, not by name', async () => {
  const data = await directoryWith('raft.db', Buffer.alloc(4096, 1));
  await (await newWALStore({ path: join(data, 'raft') })).close();
  expect((await verify(data)).isGood).toBe(true);
});

// Closing a file releases the application's POSIX locks on it. In these tests, the application's
// files start like BoltDB files, so a search that opened one would reject the directory.
it.each(['app.sqlite', 'catalog.db', 'drafts.db', 'state/LOCK'])(
  'does not open %s once a store exists',
  async (file) => {
    const data = await directoryWith(file, Buffer.alloc(0));
    await (await openDirectory(data)).close();
    await writeFile(join(data, file), BOLT_FILE);
    await (await newWALStore(join(data, 'raft'))).close();
    await newFileSnapshotStore(data, 1);
    await (await openDirectory(data)).close();
    expect((await verify(data)).isGood).toBe(true);
  },
);

it('does not open a file that is too small to be BoltDB, even for a new store', async () => {
  const data = await directoryWith('app.pid', BOLT_FILE.subarray(0, -1));
  await expect(
    newLMDBStore(join(data, 'raft')).then((store) => store.close()),
  ).resolves.toBeUndefined();
});

it('rejects a BoltDB file with any name if no store exists yet', async () => {
  const data = await directoryWith('votes');
  for (const start of [
    () => newLMDBStore(join(data, 'raft')),
    () => openDirectory(data),
    () => verify(data),
  ]) {
    await expect(start()).rejects.toMatchObject(refusal('votes', 'BoltDB'));
  }
});

it.each(['raft.db', 'raft-log.bolt', 'node1-raft.db', 'logs.dat', 'stable.dat'])(
  'rejects %s next to an existing store',
  async (file) => {
    const data = await directoryWith(file, Buffer.alloc(0));
    await (await newLMDBStore(join(data, 'raft'))).close();
    await writeFile(join(data, file), BOLT_FILE);
    await expect(newLMDBStore(join(data, 'raft'))).rejects.toMatchObject(refusal(file, 'BoltDB'));
  },
);

it.each([
  ['a', 'b'],
  ['b', 'a'],
])('verifies a log store in %s together with a stable store in %s', async (logName, stableName) => {
  const data = await temporaryDirectory(onTestFinished);
  const logs = await newWALStore({ path: join(data, logName) });
  const empty = { data: null, extensions: null, appendedAt: ZERO_TIME };
  await logs.storeLog({ index: 1, term: 2, type: LogType.LogNoop, ...empty });
  await logs.close();
  for (const term of [1, 2]) {
    const stable = await newLMDBStore({ path: join(data, stableName) });
    await stable.setUint64(KEY_CURRENT_TERM, term);
    await stable.close();
    const { isGood, lines } = await verify(data);
    expect(lines[0]).toBe(`log: 1 entries, 1 to 1; current term ${term}`);
    expect(isGood).toBe(term === 2);
  }
});
