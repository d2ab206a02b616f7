import { randomBytes } from 'node:crypto';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../../dev/processes/cluster/ports.ts';
import { silentLogger as logger } from '../../../internal/log/logger.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { Timestamp } from '../../../internal/time/timestamp.ts';
import { InmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { InmemStore } from '../../../store/inmem-store.ts';
import type { StateMachine } from '../commands/state-machine.ts';
import { replicatedMap, restoreReplica, startReplica } from '../index.ts';
import type { Machine } from '../map/replicated-map.ts';

const config = { heartbeatTimeout: 200, electionTimeout: 200, leaderLeaseTimeout: 200 };
let directory = '';
let backup = '';
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
  backup = join(directory, 'backup.tar.gz');
});

async function start<M extends Machine>(id: string, machine: M, more: object = {}) {
  const peers = { [id]: await freeAddress() };
  const data = join(directory, id);
  const replica = await startReplica({
    cluster: 'test',
    id,
    peers,
    data,
    machine,
    logger,
    config,
    ...more,
  });
  onTestFinished(() => replica.close(1));
  return replica;
}

async function startRestored<M extends Machine>(machine: M) {
  await restoreReplica({ backup, data: join(directory, 'new') });
  return start('new', machine);
}

async function backUp(): Promise<void> {
  const old = await start('old', replicatedMap());
  await old.init(GENEROUS_MS);
  await old.apply({ set: ['saved', 1] }, GENEROUS_MS);
  await writeFile(backup, await old.backup(GENEROUS_MS));
  await old.close();
}

it('restores values, TTLs and finished jobs, drops locks, and issues higher tokens and revisions', async () => {
  const before = replicatedMap<string, number>();
  const old = await start('old', before);
  await old.init(GENEROUS_MS);
  await old.apply({ set: ['kept', 1] }, GENEROUS_MS);
  await old.once('done', () => 1);
  await old.lock('held', { ttl: 600_000 });
  await old.apply({ set: ['ends', 1], ttl: 1000 });
  await writeFile(backup, await old.backup(GENEROUS_MS));
  const lost = await old.apply({ changes: [{ set: ['lost', 1] }] });
  const { token } = await old.lock('later');
  const oldID = old.raft?.clusterID();
  await old.close(1);

  const map = replicatedMap<string, number>();
  const fresh = await startRestored(map);
  await fresh.sync(GENEROUS_MS);
  expect([map.get('kept'), map.get('lost')]).toEqual([1, undefined]);
  expect(fresh.status().members.map(({ id }) => id)).toEqual(['new']);
  expect([oldID, '']).not.toContain(fresh.raft?.clusterID());
  expect(await fresh.once('done', () => 2)).toBeUndefined();
  expect((await fresh.locks.query()).held).toEqual([]);
  expect((await fresh.lock('held')).token).toBeGreaterThan(token);
  const next = await fresh.apply({ changes: [{ set: ['lost', 2] }] });
  expect(Object(next).revision).toBeGreaterThan(Object(lost).revision);
  await expect.poll(() => map.has('ends'), { timeout: GENEROUS_MS }).toBe(false);
});

it('keeps tokens and revisions increasing and TTLs intact if the old clock was a day ahead', async () => {
  const wallTime = () => new Timestamp(Math.floor(Date.now() / 1000) + 86_400, 0);
  const ahead = vi.spyOn(systemClock, 'wallTime').mockImplementation(wallTime);
  onTestFinished(() => ahead.mockRestore());
  const old = await start('old', replicatedMap());
  await old.init(GENEROUS_MS);
  await old.apply({ set: ['ends', 1], ttl: 1000 }, GENEROUS_MS);
  const last = await old.apply({ changes: [{ set: ['kept', 1] }] });
  const lock = await old.lock('any');
  await lock.release();
  await writeFile(backup, await old.backup(GENEROUS_MS));
  await old.close();
  ahead.mockRestore();

  const map = replicatedMap<string, number>();
  const fresh = await startRestored(map);
  const next = await fresh.apply({ changes: [{ set: ['new', 1] }] }, GENEROUS_MS);
  expect(Object(next).revision).toBeGreaterThan(Object(last).revision);
  expect((await fresh.lock('any')).token).toBeGreaterThan(lock.token);
  await expect.poll(() => map.has('ends'), { timeout: GENEROUS_MS }).toBe(false);
});

it('restores into a caller-provided store and honors tokensAbove', async () => {
  await backUp();
  const store = Object.assign(new InmemStore(), { snapshots: new InmemSnapshotStore() });
  await restoreReplica({ backup, store, tokensAbove: 4e15 });
  const map = replicatedMap<string, number>();
  const fresh = await start('new', map, { data: undefined, store });
  expect((await fresh.lock('any')).token).toBe(4e15 + 1);
  expect(map.get('saved')).toBe(1);
});

it('restores into a replica directory that has other files but no Raft data', async () => {
  await backUp();
  for (const name of ['raft', 'aside'])
    await mkdir(join(directory, 'new', name), { recursive: true });
  const map = replicatedMap<string, number>();
  await startRestored(map);
  expect(map.get('saved')).toBe(1);
});

it('rejects an invalid file, directory or option without changing anything', async () => {
  await backUp();
  const truncated = join(directory, 'cut');
  const data = join(directory, 'new');
  await writeFile(truncated, (await readFile(backup)).subarray(0, -9));
  for (const [options, code] of [
    [{ backup: join(directory, 'none'), data }, 'ENOENT'],
    [{ backup: directory, data }, 'ERR_INVALID_ARGUMENT'],
    [{ backup: truncated, data }, 'ERR_INVALID_BACKUP'],
    [{ backup, data, tokensAbove: 2 ** 53 - 1 }, 'ERR_INVALID_ARGUMENT'],
    [{ backup }, 'ERR_INVALID_CONFIG'],
    [{ backup, data: directory }, 'ERR_CANT_BOOTSTRAP'],
    [{ backup, data: join(directory, 'old') }, 'ERR_CANT_BOOTSTRAP'],
  ] as const) {
    await expect(restoreReplica(options)).rejects.toMatchObject({ code });
  }
  expect((await readdir(directory)).sort()).toEqual(['backup.tar.gz', 'cut', 'old']);
});

it('backs up and restores 24 MiB using less than 12 MiB of memory', async () => {
  setFlagsFromString('--expose-gc');
  const collect: () => void = runInNewContext('gc');
  const usedBytes = (): number => {
    // Buffers collected by one GC cycle may not be freed until the next.
    collect();
    collect();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  };
  const COUNT = 384;
  const block = randomBytes(64 * 1024);
  const samplesBytes: number[] = [];
  let restored = 0;
  const large = (): StateMachine => ({
    immutableItems: true,
    apply: () => {},
    snapshot: () => Array(COUNT).fill(block),
    async restore(items) {
      for await (const _ of items) if (restored++ % 192 === 191) samplesBytes.push(usedBytes());
    },
  });
  const old = await start('old', large());
  await old.init(GENEROUS_MS);
  await old.apply('used', GENEROUS_MS);
  const baseBytes = usedBytes();
  async function* sampled(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    let count = 0;
    for await (const chunk of chunks) {
      if (count++ % 1024 === 0) samplesBytes.push(usedBytes());
      yield chunk;
    }
  }
  await writeFile(backup, sampled(await old.backup(GENEROUS_MS)));
  await old.close();
  await (await startRestored(large())).sync(0);
  expect(restored).toBe(COUNT);
  // The tar writer buffers up to 8 MiB.
  expect(Math.max(...samplesBytes) - baseBytes).toBeLessThan(12 * 1024 * 1024);
});
