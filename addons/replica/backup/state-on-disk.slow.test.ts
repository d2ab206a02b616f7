import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { quorate } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../../dev/processes/cluster/ports.ts';
import { SimulatedDatabase } from '../../../dev/sim/durable/simulated-database.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { readArchiveFile } from '../../admin/archive/archive-file.ts';
import { SnapshotReader } from '../commands/snapshot-format.ts';
import { decodeSnapshot } from '../events/snapshot-stream.ts';
import { restoreReplica, startReplica } from '../index.ts';

const config = { heartbeatTimeout: 20, electionTimeout: 20, leaderLeaseTimeout: 20 };

let directory = '';
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
});

/** Starts a single replica that stores a list in a database or in memory. */
async function start(name: string, database: SimulatedDatabase | null, backup?: string) {
  let list: string[] = [];
  const inMemory = {
    apply: (command: string) => list.push(command),
    snapshot: () => [...list],
    async restore(items: AsyncIterable<string>) {
      list = await Array.fromAsync(items);
    },
  };
  if (backup !== undefined) await restoreReplica({ backup, data: join(directory, name) });
  const address = await freeAddress();
  const replica = await startReplica({
    cluster: 'test',
    id: 'a',
    peers: { a: address },
    data: join(directory, name),
    config,
    machine: database?.machine() ?? inMemory,
    logger: silentLogger,
  });
  onTestFinished(() => replica.close());
  if (backup === undefined) await replica.init(GENEROUS_MS);
  await replica.sync(GENEROUS_MS);
  return { replica, address, items: () => database?.items ?? list };
}

it.each(['CLI', 'code'])(
  'round-trips durable state through memory with backups from %s',
  async (by) => {
    const save = async ({ replica, address }: Awaited<ReturnType<typeof start>>, name: string) => {
      const file = join(directory, name);
      if (by === 'code') await writeFile(file, await replica.backup(GENEROUS_MS));
      else expect(await quorate('backup', address, file)).toMatchObject({ code: 0 });
      return file;
    };
    const database = new SimulatedDatabase();
    const first = await start('first', database);
    await first.replica.apply('one', GENEROUS_MS);
    const ofDisk = await save(first, 'of-disk');
    expect(database.openSnapshots).toBe(0);
    const header = await readArchiveFile(ofDisk, ({ state }) => new SnapshotReader(state).header());
    expect(header).toMatchObject({ sessions: [], voters: [] });
    expect((await quorate('inspect', ofDisk)).out).toMatch(/of replicas.*\(main\) +1 /s);

    const second = await start('second', null, ofDisk);
    expect(await second.replica.apply('two', GENEROUS_MS)).toBe(2);
    const third = await start('third', new SimulatedDatabase(), await save(second, 'of-memory'));
    expect(await third.replica.apply('three', GENEROUS_MS)).toBe(3);
    expect(third.items()).toEqual(['one', 'two', 'three']);
  },
);

it('streams the full state despite a stored checkpoint, and releases it when the reader stops', async () => {
  const database = new SimulatedDatabase();
  const { replica } = await start('a', database);
  await replica.apply('in the database', GENEROUS_MS);
  await replica.raft?.snapshot();
  const { meta, reader } = await decodeSnapshot(await replica.snapshot());
  const bytes = await buffer(reader);
  expect([bytes.length, bytes.includes('in the database')]).toEqual([meta.size, true]);

  for (const open of [() => replica.snapshot(), () => replica.backup(GENEROUS_MS)]) {
    for await (const _ of await open()) break;
    await expect.poll(() => database.openSnapshots, { timeout: 20_000 }).toBe(0);
  }
});
