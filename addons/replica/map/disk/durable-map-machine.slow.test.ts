import { cp, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { inspect } from 'node:util';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { GENEROUS_MS, temporaryDirectory } from '../../../../dev/fixtures/real-world.ts';
import { MapHarness } from '../../../../dev/fixtures/replica/map-harness.ts';
import { SmallDisk } from '../../../../dev/processes/faults/small-disk.ts';
import { msgpackCodec } from '../../../../internal/codec/msgpack-codec.ts';
import { SYNC_STEP_BYTES } from '../../../../internal/files/bulk-file.ts';
import { RaftError } from '../../../../internal/raft-error.ts';
import { checkFreeSpace } from '../../../../store/data-files.ts';
import { openLMDBFile } from '../../../../store/lmdb/lmdb-environment.ts';
import { SnapshotCopy } from '../../commands/snapshot-format.ts';
import { durableMap } from './durable-map.ts';
import { DurableMapMachine } from './durable-map-machine.ts';
import { Records } from './records.ts';

vi.mock('../../../../store/data-files.ts', { spy: true });

afterEach(() => MapHarness.closeAll());

const FILES = ['map-1.mdb', 'map-1.mdb-lock', 'owner'];
const withCode = (code: string) => expect.objectContaining({ code });

/** Opens a durable map with `count` keys, numbered from 0, each with a 1,000-byte value. */
async function openMap(count = 0) {
  const log = await MapHarness.open('on disk');
  const { machine, map, directory } = log;
  if (!(machine instanceof DurableMapMachine)) throw new Error('expected a map on disk');
  const fill = async (letter: string): Promise<void> => {
    for (let key = 0; key < count; key += 1) await log.apply({ set: [key, letter.repeat(1000)] });
    await machine.sync();
  };
  await fill('a');
  return { log, machine, map, directory, fill, file: join(directory, 'map-1.mdb') };
}

/** Closes the map, and returns its size after a restart. */
async function sizeAfterRestart(machine: DurableMapMachine, directory: string): Promise<number> {
  await machine.close();
  const restarted = new MapHarness(directory);
  onTestFinished(() => restarted.machine.close());
  await restarted.machine.open();
  return restarted.map.size;
}

describe('a durable map whose file is deleted or replaced', () => {
  const nothing = async function* () {};
  async function replace(file: string): Promise<void> {
    await cp(file, `${file}.copy`);
    await rename(`${file}.copy`, file);
  }

  it.each([rm, replace])(
    'fails writes one second after $name, even after a swap',
    async (tamper) => {
      vi.useFakeTimers({ toFake: ['performance'] });
      onTestFinished(() => void vi.useRealTimers());
      const { log, machine, fill, directory } = await openMap(1);
      machine.onFailure = vi.fn();
      await machine.stage(nothing());
      await machine.swap(null);
      vi.advanceTimersByTime(1000);
      await fill('b');
      await tamper(join(directory, 'map-2.mdb'));
      vi.advanceTimersByTime(1000);
      await expect(async () => log.apply({ set: [0, 'c'] })).rejects.toEqual(
        withCode('ERR_STORE_WRITE'),
      );
      expect(machine.onFailure).toHaveBeenCalledWith(withCode('ERR_STORE_WRITE'));
    },
  );

  it('rejects a swap if the staged file was replaced by a copy', async () => {
    const { machine, directory } = await openMap(1);
    await machine.stage(nothing());
    await replace(join(directory, 'staged.mdb'));
    await expect(machine.swap(null)).rejects.toEqual(withCode('ERR_STORE_WRITE'));
  });
});

it('stages a snapshot in transactions of about one sync step', async () => {
  const { log, machine } = await openMap();
  const value = 'a'.repeat(SYNC_STEP_BYTES / 32);
  for (let key = 0; key < 3 * 32; key += 1) await log.apply({ set: [key, value] });
  const write = vi.spyOn(Records.prototype, 'writeDirectly');
  onTestFinished(() => write.mockRestore());
  await machine.stage(Readable.from(machine.snapshot(), { highWaterMark: 0 }));
  const sizes = write.mock.calls.map(([sizeBytes]) => sizeBytes);
  expect(Math.round(Math.max(...sizes) / SYNC_STEP_BYTES)).toBe(1);
});

describe('a durable map transaction', () => {
  it('changes nothing and notifies no watcher if it fails', async () => {
    const { log, machine, map } = await openMap(1);
    const watch = map.watch('', { after: machine.history.cursor });
    const given = { set: ['a', 1], ttl: 5 };
    const command = machine.parseCommand(given);
    const whole = msgpackCodec.encode(given);
    const commands = [whole, whole.slice(0, 3)].map((data) => ({
      command,
      log: { ...log.nextEntry(), data },
    }));
    expect(() => machine.applyBatch(commands, '3')).toThrow();
    expect([map.size, map.has('a'), machine.position()]).toEqual([1, false, '1']);
    expect(machine.hasDeadlines).toBe(false);
    log.set('c');
    expect((await watch.next()).value).toMatchObject({ key: 'c', revision: 2 });
  });

  it('is persisted by sync(), along with the watch cursor', async () => {
    const { log, machine, file } = await openMap(3);
    const after = machine.history.cursor;
    log.set('not synced');
    const other = await openMap();
    await other.machine.close();
    await cp(file, other.file);
    await other.machine.open();
    expect([other.machine.position(), ...other.map.keys()]).toEqual(['3', 0, 1, 2]);
    other.log.set('next');
    expect((await other.map.watch('', { after }).next()).value).toMatchObject({ key: 'next' });
  });

  it('waits when unwritten changes exceed the limit', async () => {
    const { log, map } = await openMap();
    for (let key = 0; key < 8; key += 1) log.apply({ set: [key, 'x'.repeat(2 ** 20)] });
    const waiting = log.apply({ set: ['a', 1] });
    expect(map.has('a')).toBe(false);
    await waiting;
    expect(map.has('a')).toBe(true);
  });
});

describe('reading a durable map', () => {
  it('keeps each concurrent snapshot at its own point in time', async () => {
    const { log, machine, fill } = await openMap(200);
    log.apply({ delete: 0 });
    const before = log.map.list();
    const first = machine.snapshot();
    await fill('b');
    const between = log.map.list();
    const second = machine.snapshot();
    await fill('c');
    for (const [snapshot, list] of [
      [first, before],
      [second, between],
    ] as const) {
      const copy = await openMap();
      await copy.machine.stage(log.items(snapshot));
      await copy.machine.swap('1');
      expect(copy.map.list()).toEqual(list);
    }
  });

  it('keeps a snapshot consistent while both read and unread entries change', async () => {
    const { log, machine } = await openMap(400);
    const before = log.map.list();
    async function* slowly() {
      let step = 0;
      for await (const item of log.items()) {
        step += 1;
        for (let key = step; key < 400; key += 7) await log.apply({ delete: key });
        for (let key = 0; key < 400; key += 3)
          await log.apply({ set: [key + (key % 2) / 2, step] });
        await machine.sync();
        yield item;
      }
    }
    const copy = await openMap();
    await copy.machine.stage(slowly());
    await copy.machine.swap('1');
    expect(copy.map.list()).toEqual(before);
  });

  it('rejects reads from a released snapshot', async () => {
    const { log, machine } = await openMap(1);
    const snapshot = machine.snapshot();
    snapshot.release?.();
    await expect(machine.stage(log.items(snapshot))).rejects.toEqual(withCode('ERR_STORE_CLOSED'));
  });

  it('reclaims the disk space used by a long-lived snapshot', async () => {
    const { machine, directory, file, fill } = await openMap(200);
    for (let round = 0; round < 4; round += 1) await fill('b');
    const before = await stat(file);
    const snapshot = machine.snapshot();
    for (let round = 0; round < 10; round += 1) await fill('c');
    expect((await stat(file)).size).toBeLessThan(1.5 * before.size);
    expect((await stat(join(directory, 'snapshot-1.mdb'))).size).toBeLessThan(before.size);
    snapshot.release?.();
    await expect.poll(() => readdir(directory), { timeout: GENEROUS_MS }).toEqual(FILES);
  });

  it('fails only the snapshot if overwritten records cannot be saved', async () => {
    const { log, machine, map, fill } = await openMap(2);
    machine.onFailure = vi.fn();
    const snapshot = machine.snapshot();
    vi.mocked(checkFreeSpace).mockRejectedValueOnce(new RaftError('ERR_STORE_FULL', 'no room'));
    await fill('b');
    await expect(machine.stage(log.items(snapshot))).rejects.toEqual(withCode('ERR_STORE_FULL'));
    expect(map.get(1)).toBe('b'.repeat(1000));
    expect(machine.onFailure).not.toHaveBeenCalled();
    expect(await sizeAfterRestart(machine, log.directory)).toBe(2);
  });

  it('checks for free disk space before saving overwritten records', async () => {
    const { log, machine, fill } = await openMap(200);
    const snapshot = machine.snapshot();
    await log.apply({ set: [0, 'opens the second file'] });
    await machine.sync();
    vi.mocked(checkFreeSpace).mockClear();
    await fill('b');
    expect(vi.mocked(checkFreeSpace).mock.calls.some(([, bytes = 0]) => bytes > 100_000)).toBe(
      true,
    );
    snapshot.release?.();
  });

  it('saves nothing for keys that are set and deleted between two disk writes', async () => {
    const { log, machine, directory } = await openMap(1);
    const snapshot = machine.snapshot();
    for (let key = 1; key < 500; key += 1) {
      log.apply({ set: [`${key}`.padEnd(400), 1] });
      log.apply({ delete: `${key}`.padEnd(400) });
    }
    await machine.sync();
    const { size } = await stat(join(directory, 'snapshot-1.mdb'));
    expect(size).toBeLessThan(500 * 400);
    snapshot.release?.();
  });

  it('computes a tight upper bound on the snapshot size without reading entries', async () => {
    const { log, machine } = await openMap(300);
    log.apply({ set: ['€'.repeat(16_000), 'x'.repeat(70_000)], ttl: 5000 });
    for (let key = 0; key < 100; key += 1) {
      log.apply({ delete: key });
      log.apply({ set: [key + 100, 'x'] });
    }
    for (const one of [machine, (await log.copy()).machine]) {
      const copy = new SnapshotCopy();
      const snapshot = one.snapshot();
      await copy.add(snapshot);
      const spare = Number(one.maxSnapshotBytes) - Buffer.concat(copy.chunks).length;
      expect(spare).toBeGreaterThan(0);
      expect(spare).toBeLessThan(5000);
    }
  });

  it('reuses file pages after a snapshot is released or an iterator is abandoned', async () => {
    const { machine, map, file, fill } = await openMap(200);
    map.entries().next();
    machine.snapshot().release?.();
    for (let round = 0; round < 20; round += 1) await fill('b');
    expect((await stat(file)).size).toBeLessThan(8 * 200 * 1000);
  });

  it('skips keys deleted while an iterator was paused', async () => {
    const { log, map } = await openMap(3);
    const keys = map.keys();
    keys.next();
    log.apply({ delete: 1 });
    expect([...keys]).toEqual([2]);
  });

  it('returns either the old or the new state during a swap', async () => {
    const { log, map, directory } = await openMap(200);
    const other = await openMap(100);
    await other.fill('b');
    const paused = map.values();
    paused.next();
    const seen = new Set<string>();
    const restoring = log.restore(other.log);
    for (let isDone = false; !isDone;) {
      isDone = (await Promise.race([restoring, nextTurn()])) === log;
      seen.add(`${map.size} ${String(map.get(0))[0]} ${map.has(150)}`);
    }
    expect([...seen]).toEqual(['200 a true', '100 b false']);
    expect([...paused]).toEqual(Array(99).fill('b'.repeat(1000)));
    expect(await readdir(directory)).toEqual(['map-2.mdb', 'map-2.mdb-lock', 'owner']);
  });

  it('throws ERR_STORE_CLOSED from every read while the map is not open', async () => {
    const { machine, map } = await openMap(200);
    const paused = map.keys();
    paused.next();
    await machine.close();
    for (const one of [map, durableMap('never-made')]) {
      for (const read of [() => one.size, () => one.get('a'), () => one.list(), () => [...one]]) {
        expect(read).toThrow(withCode('ERR_STORE_CLOSED'));
      }
      expect(inspect(one)).toMatch(/not open$/);
    }
    expect(() => [...paused]).toThrow(withCode('ERR_STORE_CLOSED'));
  });
});

describe('a durable map directory', () => {
  it.each([[undefined], [''], [1], ['a\0']])('rejects the path %j', (given) => {
    expect(() => Reflect.apply(durableMap, null, [given])).toThrow(
      withCode('ERR_INVALID_ARGUMENT'),
    );
  });

  it('is cleaned up after a failed or interrupted stage()', async () => {
    const { log, machine, map, directory } = await openMap(200);
    async function* failing() {
      yield* log.items();
      throw new Error('the connection broke');
    }
    await expect(machine.stage(failing())).rejects.toThrow('the connection broke');
    await expect(machine.swap('1')).rejects.toThrow('requires a successful stage()');
    expect(await readdir(directory)).toEqual(FILES);
    const staging = expect(machine.stage(log.items())).rejects.toEqual(
      withCode('ERR_STORE_CLOSED'),
    );
    await machine.close();
    await staging;
    expect(await readdir(directory)).toEqual(FILES);
    for (const name of ['staged.mdb', 'snapshot-7.mdb', 'snapshot-7.mdb-lock']) {
      await writeFile(join(directory, name), 'left by a crash');
    }
    await machine.open();
    expect([map.size, await readdir(directory)]).toEqual([200, FILES]);
  });

  it('is cleaned up when stage() runs out of disk space', async ({ skip }) => {
    const path = join(await temporaryDirectory(onTestFinished), 'disk');
    const disk = (await SmallDisk.mount(path, 2 ** 21)) ?? skip('this process may not mount');
    onTestFinished(() => disk.unmount());
    const source = new MapHarness();
    const machine = new DurableMapMachine(path);
    for (let key = 0; key < 30; key += 1) source.apply({ set: [key, 'x'.repeat(100_000)] });
    await machine.open();
    onTestFinished(() => machine.close());
    await expect(machine.stage(source.items())).rejects.toEqual(withCode('ERR_STORE_FULL'));
    expect((await readdir(path)).sort()).toEqual(FILES);
    expect(await sizeAfterRestart(machine, path)).toBe(0);
  });

  it('checks for free disk space before writing staged records', async () => {
    const { log, machine, directory } = await openMap(2);
    const full = new RaftError('ERR_STORE_FULL', 'no room');
    // The first call is for creating the empty file.
    vi.mocked(checkFreeSpace).mockResolvedValueOnce().mockRejectedValueOnce(full);
    await expect(machine.stage(log.items())).rejects.toEqual(withCode('ERR_STORE_FULL'));
    expect(await readdir(directory)).toEqual(FILES);
    expect(await sizeAfterRestart(machine, directory)).toBe(2);
  });

  it('rejects a snapshot with duplicate keys', async () => {
    const { log, machine } = await openMap(2);
    async function* twice() {
      for (const items of [log.items(), log.items()]) yield* items;
    }
    await expect(machine.stage(twice())).rejects.toEqual(withCode('ERR_MALFORMED_SNAPSHOT'));
  });

  it('loads an unsorted snapshot that spans several write batches', async () => {
    const source = new MapHarness();
    for (let n = 0; n < 90; n += 1) source.apply({ set: [(n * 7) % 90, `${n}`.padEnd(300_000)] });
    const { log, map } = await openMap();
    await log.restore(source);
    expect([...source.map].every(([key, value]) => map.get(key) === value)).toBe(true);
  });

  it('opens the newest file after a crash during a swap, and deletes the others', async () => {
    const { machine, map, directory } = await openMap(1);
    const other = await openMap(2);
    await machine.close();
    await cp(join(directory, 'map-1.mdb'), join(directory, 'map-9.mdb'));
    await cp(other.file, join(directory, 'map-10.mdb'));
    await writeFile(join(directory, 'map-11.mdb-lock'), '');
    await machine.open();
    expect(map.size).toBe(2);
    expect(await readdir(directory)).toEqual(['map-10.mdb', 'map-10.mdb-lock', 'owner']);
  });

  it('fails to open if it is in use, is a file, or contains a foreign database', async () => {
    const { machine, directory, file } = await openMap();
    const open = (path: string) => new DurableMapMachine(path).open();
    await expect(open(directory)).rejects.toEqual(withCode('ERR_STORE_LOCKED'));
    await machine.close();
    await expect(open(file)).rejects.toEqual(withCode('ERR_STORE_OPEN'));
    for (const content of ['', 'text'.repeat(5000)]) {
      await writeFile(file, content);
      await expect(open(directory)).rejects.toEqual(withCode('ERR_STORE_FORMAT'));
    }
    await writeFile(file, '');
    await (await openLMDBFile(file)).close();
    await expect(open(directory)).rejects.toThrow(/database from another program/);
  });

  it('fails reads and snapshots on a corrupt record', async () => {
    const { log, machine, map, file } = await openMap();
    log.apply({ set: ['a', 'the value'] });
    await machine.close();
    await writeFile(file, (await readFile(file, 'latin1')).replace('value', 'valve'), 'latin1');
    await machine.open();
    machine.onFailure = vi.fn();
    expect(() => map.get('a')).toThrow(withCode('ERR_STORE_CORRUPT'));
    await expect(new MapHarness().restore(log)).rejects.toEqual(withCode('ERR_STORE_CORRUPT'));
    expect(machine.onFailure).toHaveBeenCalledTimes(2);
  });

  it('fails a snapshot if a record is missing', async () => {
    const { log, machine, file } = await openMap();
    log.set('a', 'b');
    await machine.close();
    const raw = await openLMDBFile(file);
    await raw.batch(() => raw.remove('sa'));
    await raw.close();
    await machine.open();
    await expect(new MapHarness().restore(log)).rejects.toThrow(/expected 2 entries, found 1/);
  });
});
