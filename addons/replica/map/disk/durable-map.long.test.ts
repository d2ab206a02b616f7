import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GENEROUS_MS, temporaryDirectory } from '../../../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../../../dev/processes/cluster/ports.ts';
import { waitFor } from '../../../../dev/processes/cluster/wait.ts';
import { flipBit, recordTargets } from '../../../../dev/processes/faults/corruption.ts';
import { silentLogger } from '../../../../internal/log/logger.ts';
import { seededRandom } from '../../../../internal/random.ts';
import { isCheckpoint } from '../../../../raft/durable/checkpoint-format.ts';
import { decodeSnapshot } from '../../events/snapshot-stream.ts';
import { durableMap, replicatedMap, resetReplica, startReplica } from '../../index.ts';
import { DurableMapMachine } from './durable-map-machine.ts';

async function cluster(...ids: string[]) {
  const directory = await temporaryDirectory(onTestFinished);
  const peers: Record<string, string> = {};
  for (const id of ids) peers[id] = await freeAddress();
  const dataOf = (id: string) => join(directory, id);
  const start = async (id: string, map = durableMap<string, string>(join(dataOf(id), 'map'))) => {
    const options = {
      cluster: 'test',
      id,
      peers,
      logger: silentLogger,
      config: { trailingLogs: 0 },
    };
    const replica = await startReplica({ ...options, data: dataOf(id), machine: map });
    onTestFinished(() => replica.close());
    return { replica, map };
  };
  return { start, dataOf, peers };
}

describe('a replica with a durableMap', () => {
  it('keeps entries across a restart, and still expires them', async () => {
    const { start } = await cluster('a');
    const { replica, map } = await start('a');
    await replica.init(GENEROUS_MS);
    await replica.apply({ set: ['stays', 'x'] }, GENEROUS_MS);
    await replica.raft?.snapshot();
    await replica.apply({ set: ['ends', 'x'], ttl: 300 }, GENEROUS_MS);
    const revision = map.revision('stays');
    await replica.close();
    expect(() => map.size).toThrow(/is not open/);
    await start('a', map);
    expect(map.revision('stays')).toBe(revision);
    await waitFor('the key', () => map.size === 1);
    expect([...map.keys()]).toEqual(['stays']);
  });

  it('fails to start if the directory is locked, and stops on a corrupt entry', async () => {
    const { start, dataOf } = await cluster('a');
    const other = await cluster('b');
    const first = await start('a');
    await first.replica.init(GENEROUS_MS);
    const second = other.start('b', durableMap(join(dataOf('a'), 'map')));
    await expect(second).rejects.toMatchObject({ code: 'ERR_STORE_LOCKED' });
    await first.replica.apply({ set: ['key', 'the value'] }, GENEROUS_MS);
    await first.replica.close();
    const file = join(dataOf('a'), 'map', 'map-1.mdb');
    await writeFile(file, (await readFile(file, 'latin1')).replace('value', 'valve'), 'latin1');
    const { replica, map } = await start('a');
    expect(() => map.get('key')).toThrow(/is corrupt on disk/);
    expect(await replica.stopped).toMatchObject({ code: 'ERR_STORE_CORRUPT' });
  });

  it('reports the correct snapshot size without an extra pass over the entries', async () => {
    const { replica } = await (await cluster('a')).start('a');
    await replica.init(GENEROUS_MS);
    await replica.apply({ set: ['key', 'the value'] }, GENEROUS_MS);
    const snapshots = vi.spyOn(DurableMapMachine.prototype, 'snapshot');
    onTestFinished(() => snapshots.mockRestore());
    const { meta, reader } = await decodeSnapshot(await replica.snapshot());
    const bytes = await buffer(reader);
    expect([bytes.length, bytes.includes('the value')]).toEqual([meta.size, true]);
    expect(snapshots).toHaveBeenCalledTimes(1);
  });

  it('recovers after a reset from peers with in-memory and durable maps', async () => {
    const { start, dataOf, peers } = await cluster('a', 'b', 'c');
    const [a, b, c] = await Promise.all([start('a'), start('b', replicatedMap()), start('c')]);
    await a.replica.init(GENEROUS_MS);
    await waitFor('readiness', () => [a, b, c].every(({ replica }) => replica.ready));
    for (const key of ['first', 'second']) await c.replica.apply({ set: [key, 'x'] }, GENEROUS_MS);
    await c.replica.close();
    const [target] = await recordTargets(dataOf('c'));
    if (target === undefined) throw new Error('expected a record');
    await flipBit(target, seededRandom(1));
    await a.replica.apply({ delete: 'first' }, GENEROUS_MS);
    await b.replica.sync(GENEROUS_MS);
    for (const { replica } of [a, b]) await replica.raft?.snapshot();
    await waitFor('a leader', () => resetReplica({ data: dataOf('c'), peers }));
    const { replica, map } = await start('c');
    await waitFor('readiness', () => replica.ready || !replica.live);
    expect(map.list()).toEqual(b.map.list());
    expect(map.size).toBe(1);
    const stored = join(dataOf('c'), 'snapshots');
    await replica.sync(GENEROUS_MS);
    const states = async () => {
      const names = await readdir(stored);
      return Promise.all(names.map((name) => readFile(join(stored, name, 'state.bin'))));
    };
    await expect
      .poll(async () => (await states()).every(isCheckpoint), { timeout: GENEROUS_MS })
      .toBe(true);
  });
});
