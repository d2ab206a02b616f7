import { randomBytes } from 'node:crypto';
import { cpSync, existsSync } from 'node:fs';
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { nodeFileSystem } from '../../internal/files/node-file-system.ts';
import { silentLogger as logger } from '../../internal/log/logger.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { WALStore } from '../../store/wal/index.ts';
import type { StateMachine } from '../commands/state-machine.ts';
import { replicatedMap, startReplica } from '../index.ts';
import type { Machine } from '../map/replicated-map.ts';
import { REQUEST_FILE } from './restore-request.ts';

// The real one is frozen, so its methods could not be watched.
vi.mock(import('../../internal/files/node-file-system.ts'), async (load) => {
  const real = await load();
  return { ...real, nodeFileSystem: { ...real.nodeFileSystem } };
});

const config = { heartbeatTimeout: 200, electionTimeout: 200, leaderLeaseTimeout: 200 };
let directory = '';
let restore = '';
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
  restore = join(directory, 'backup.tar.gz');
});

async function start<M extends Machine>(id: string, machine: M, more: object = {}) {
  const [peers, data] = [{ [id]: await freeAddress() }, join(directory, id)];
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

/** Keeps a list, and calls `onItem` for each item that it restores. */
function list(onItem = async (): Promise<void> => {}, version = 1) {
  const machine = {
    version,
    items: [] as unknown[],
    apply: (item: unknown) => machine.items.push(item),
    snapshot: () => machine.items,
    async restore(items: AsyncIterable<unknown>) {
      machine.items = [];
      for await (const item of items) {
        await onItem();
        machine.items.push(item);
      }
    },
  };
  return machine;
}

async function backUp(machine: StateMachine = list()): Promise<void> {
  const old = await start('old', machine);
  await old.apply('saved', GENEROUS_MS);
  await writeFile(restore, await old.backup(GENEROUS_MS));
  await old.close();
}

it('a new cluster has values, deadlines and finished jobs, no locks, and higher numbers', async () => {
  const before = replicatedMap<string, number>();
  const old = await start('old', before);
  await old.apply({ set: ['kept', 1] }, GENEROUS_MS);
  await old.once('done', () => 1);
  await old.lock('held', { ttl: 600_000 });
  await old.apply({ set: ['ends', 1], ttl: 1000 });
  await writeFile(restore, await old.backup(GENEROUS_MS));
  const lost = await old.apply({ changes: [{ set: ['lost', 1] }] });
  const { token } = await old.lock('later');
  const oldID = old.raft?.clusterID();
  await old.close(1);

  const map = replicatedMap<string, number>();
  const fresh = await start('new', map, { restore });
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

it('numbers rise and deadlines keep their distance if the old clock was a day ahead', async () => {
  const wallTime = () => new Timestamp(Math.floor(Date.now() / 1000) + 86_400, 0);
  const ahead = vi.spyOn(systemClock, 'wallTime').mockImplementation(wallTime);
  onTestFinished(() => ahead.mockRestore());
  const old = await start('old', replicatedMap());
  await old.apply({ set: ['ends', 1], ttl: 1000 }, GENEROUS_MS);
  const last = await old.apply({ changes: [{ set: ['kept', 1] }] });
  const lock = await old.lock('any');
  await lock.release();
  await writeFile(restore, await old.backup(GENEROUS_MS));
  await old.close();
  ahead.mockRestore();

  const map = replicatedMap<string, number>();
  const fresh = await start('new', map, { restore });
  const next = await fresh.apply({ changes: [{ set: ['new', 1] }] }, GENEROUS_MS);
  expect(Object(next).revision).toBeGreaterThan(Object(last).revision);
  expect((await fresh.lock('any')).token).toBeGreaterThan(lock.token);
  await expect.poll(() => map.has('ends'), { timeout: GENEROUS_MS }).toBe(false);
});

it('the option does no harm once there are data, also if its file is gone', async () => {
  await backUp();
  const peers = { a: await freeAddress() };
  const first = await start('a', list(), { restore, peers });
  await first.apply('later', GENEROUS_MS);
  await first.close();
  for (const _ of ['there', 'gone']) {
    const machine = list();
    const again = await start('a', machine, { restore, peers });
    await again.sync(GENEROUS_MS);
    expect(machine.items).toEqual(['saved', 'later']);
    await again.close();
    await rm(restore, { force: true });
  }
});

it.each([['abc'], ['b']])('three replicas make one cluster if %s have the option', async (ids) => {
  await backUp();
  const peers = { a: await freeAddress(), b: await freeAddress(), c: await freeAddress() };
  const machines = { a: list(), b: list(), c: list() };
  const starts = Object.entries(machines).map(([id, machine]) =>
    start(id, machine, { peers, ...(ids.includes(id) && { restore }) }),
  );
  const replicas = await Promise.all(starts);
  const isReady = () => replicas.every((replica) => replica.ready && replica.status().voter);
  await expect.poll(isReady, { timeout: GENEROUS_MS }).toBe(true);
  expect(new Set(replicas.map(({ raft }) => raft?.clusterID())).size).toBe(1);
  for (const { items } of Object.values(machines)) expect(items).toEqual(['saved']);
});

it('a restore that fails or is killed leaves no data, and can be repeated', async () => {
  await backUp(list(undefined, 2));
  const [cut, killed] = [join(directory, 'cut'), join(directory, 'b')];
  await writeFile(cut, (await readFile(restore)).subarray(0, -9));
  const fail = async (): Promise<void> => {
    await cp(join(directory, 'a'), killed, { recursive: true });
    throw new Error('not mine');
  };
  const failureOf = async (machine: StateMachine, file: string) =>
    (await (await start('a', machine, { restore: file })).stopped)?.message;
  expect(await failureOf(list(fail, 2), join(directory, 'none'))).toContain('ENOENT');
  expect(await failureOf(list(fail, 2), directory)).toContain('npx quorate backup');
  expect(await failureOf(list(fail, 2), cut)).toContain('expected a whole backup');
  expect(await failureOf(list(fail, 1), restore)).toContain('version 2 is in force');
  expect(await failureOf(list(fail, 2), restore)).toContain('not mine');
  expect(await readdir(join(directory, 'a', 'snapshots'))).toEqual([]);
  for (const id of ['a', 'b']) {
    const machine = list(undefined, 2);
    await (await start(id, machine, { restore })).sync(GENEROUS_MS);
    expect(machine.items).toEqual(['saved']);
  }
});

/** Calls `before` ahead of each write to the stable store and to the files of snapshots. */
function watchWrites(before: (step: string) => void): void {
  function watch(target: object, names: readonly string[]): void {
    for (const name of names) {
      const write = Reflect.get(target, name);
      vi.spyOn(Object(target), name).mockImplementation(async function (this: unknown, ...args) {
        before(name);
        const result = await write.apply(this, args);
        if (name === 'create') watch(result, ['write', 'sync']);
        return result;
      });
    }
  }
  watch(WALStore.prototype, ['set', 'setUint64']);
  watch(nodeFileSystem, ['makeDirectory', 'create', 'rename', 'remove', 'syncDirectory']);
  onTestFinished(() => void vi.restoreAllMocks());
}

it('the next start finishes a restore that fails or is killed at any of its writes', async () => {
  await backUp();
  // One voter waits for nobody, so short timeouts only shorten its starts.
  const quick = { heartbeatTimeout: 20, electionTimeout: 20, leaderLeaseTimeout: 20 };
  const alone = { peers: { a: await freeAddress() }, config: quick };
  const steps: string[] = [];
  let onWrite = (_step: string): void => {};
  watchWrites((step) => onWrite(step));
  // The last round ends at the first write after the request is deleted.
  for (let [at, isRequested] = [0, true]; isRequested && steps.length === at; at += 1) {
    const [failed, killed] = [join(directory, `failed-${at}`), join(directory, `killed-${at}`)];
    await mkdir(failed);
    await cp(restore, join(failed, REQUEST_FILE));
    let writes = 0;
    onWrite = (step) => {
      if (writes++ !== at) return;
      isRequested = existsSync(join(failed, REQUEST_FILE));
      steps.push(step);
      cpSync(failed, killed, { recursive: true });
      throw new Error('the disk fails');
    };
    const first = await start('a', list(), { ...alone, data: failed }).catch(() => null);
    await first?.sync(GENEROUS_MS).catch(() => {});
    await first?.close();
    onWrite = () => {};
    for (const data of [failed, killed].filter(existsSync)) {
      const machine = list();
      const again = await start('a', machine, { ...alone, data });
      await again.sync(GENEROUS_MS);
      expect(machine.items, `${data}, at ${steps[at]}`).toEqual(['saved']);
      expect(await readdir(data)).not.toContain(REQUEST_FILE);
      await again.close();
    }
  }
  expect(steps).toEqual(expect.arrayContaining(['setUint64', 'write', 'sync', 'rename']));
});

it('a backup and a restore of 24 MiB keep less than half of it in memory', async () => {
  setFlagsFromString('--expose-gc');
  const collect: () => void = runInNewContext('gc');
  const usedBytes = (): number => {
    // Buffers that one collection finds are freed for certain only by the next.
    collect();
    collect();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  };
  const [COUNT, block] = [384, randomBytes(64 * 1024)];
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
  await old.apply('used', GENEROUS_MS);
  const baseBytes = usedBytes();
  async function* sampled(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    let count = 0;
    for await (const chunk of chunks) {
      if (count++ % 1024 === 0) samplesBytes.push(usedBytes());
      yield chunk;
    }
  }
  await writeFile(restore, sampled(await old.backup(GENEROUS_MS)));
  await old.close();
  await (await start('new', large(), { restore })).sync(0);
  expect(restored).toBe(COUNT);
  // The writer of tar queues up to 8 MiB.
  expect(Math.max(...samplesBytes) - baseBytes).toBeLessThan(12 * 1024 * 1024);
});
