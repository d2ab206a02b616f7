import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { emulateWindows, emulateYarnPnP } from '../../dev/fixtures/replica/platform-emulation.ts';
import { logOf } from '../../dev/fixtures/runtime.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { Configuration } from '../../raft/configuration.ts';
import { newFileSnapshotStore } from '../../snapshot/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { newInmemTransport } from '../../transport/inmem-transport.ts';
import { writeArchiveFile } from '../admin/archive/archive-file.ts';
import { durableMap, resetReplica, restoreReplica, startReplica } from './index.ts';

const config = {
  trailingLogs: 0,
  heartbeatTimeout: 50,
  electionTimeout: 50,
  leaderLeaseTimeout: 50,
};

function optionsOf(id: string, data: string) {
  const machine = durableMap<string, number>(join(data, 'map'));
  return { cluster: 'orders', id, data, machine, logger: silentLogger, config };
}

/** Starts a replica and waits until it has caught up. */
async function start(id: string, data: string, leader: string, { isNew = false } = {}) {
  const options = optionsOf(id, data);
  const membership =
    id === 'a'
      ? { peers: { a: leader } }
      : { address: await freeAddress(), join: [leader], voter: false };
  const replica = await startReplica({ ...options, ...membership });
  onTestFinished(() => replica.close());
  if (isNew) await replica.init(GENEROUS_MS);
  await replica.sync(GENEROUS_MS);
  return { replica, map: options.machine };
}

/** Exercises first start, restart, snapshots, compaction, install, backup, reset and restore. */
async function runLifecycle(directory: string): Promise<void> {
  const a = join(directory, 'a');
  const b = join(directory, 'b');
  const restored = join(directory, 'new');
  const address = await freeAddress();
  const backup = join(directory, 'backup.tar.gz');
  await (await start('a', a, address, { isNew: true })).replica.close();
  const { replica } = await start('a', a, address);
  for (const count of [1, 2, 3]) {
    await replica.apply({ set: ['count', count] }, GENEROUS_MS);
    await replica.raft?.snapshot();
  }
  const follower = await start('b', b, address);
  expect(follower.map.get('count')).toBe(3);
  await writeArchiveFile(backup, await replica.backup(GENEROUS_MS));
  await follower.replica.close();
  expect(await readdir(join(b, 'map'))).toEqual(['map-2.mdb', 'map-2.mdb-lock', 'owner']);
  await resetReplica({ ...optionsOf('b', b), join: [address] });
  expect(await readdir(join(b, 'map'))).toEqual(['owner']);
  await replica.close();
  await restoreReplica({ backup, data: restored });
  const next = await start('a', restored, address);
  expect(next.map.get('count')).toBe(3);
  await next.replica.close();
}

describe('on Windows', () => {
  it('runs a full replica lifecycle with a virus scanner and under Yarn', async (test) => {
    needs(test, '/proc');
    const directory = await temporaryDirectory(onTestFinished);
    const { done, refused } = await emulateWindows();
    emulateYarnPnP();
    await runLifecycle(directory);
    expect([...refused]).toEqual([]);
    for (const change of [
      /^remove .*a\/raft\/log\/segment-/,
      /^remove .*a\/snapshots\/[\d-]+\.tmp$/,
      /^rename .*b\/snapshots\/[\d-]+\.tmp$/,
      /^rename .*b\/raft\/data\.mdb$/,
    ]) {
      expect(done).toContainEqual(expect.stringMatching(change));
    }
  });

  it('recycles a log segment only after its last read has finished', async (test) => {
    needs(test, '/proc');
    const path = await temporaryDirectory(onTestFinished);
    const store = await newWALStore({ path, segmentBytes: 2 ** 20 });
    const { done, refused } = await emulateWindows();
    for (let index = 1; index <= 4; index += 1) {
      await store.storeLog(logOf(index, 1, 600_000));
      await Promise.all([store.getLog(index), store.deleteRange(index, index)]);
    }
    await store.close();
    expect([...refused]).toEqual([]);
    expect(done).toContainEqual(expect.stringMatching(/^rename .*segment-/));
  });

  it('defers reaping a snapshot while it is being read', async (test) => {
    needs(test, '/proc');
    const directory = await temporaryDirectory(onTestFinished);
    const { refused } = await emulateWindows();
    const store = await newFileSnapshotStore(directory, 1, silentLogger);
    const [, transport] = newInmemTransport('');
    const take = async (index: number): Promise<string> => {
      const sink = await store.create(1, index, 1, new Configuration(), 1, transport);
      await sink.close();
      return sink.id();
    };
    const first = await take(1);
    const { reader } = await store.open(first);
    await take(2);
    const third = await take(3);
    expect([...refused]).toEqual([]);
    expect(await readdir(join(directory, 'snapshots'))).toEqual([first, third]);
    for await (const _ of reader);
    const fourth = await take(4);
    expect(await readdir(join(directory, 'snapshots'))).toEqual([fourth]);
  });
});
