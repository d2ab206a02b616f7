import { describe, expect, it } from 'vitest';
import { silentLogger } from '../../../internal/log/logger.ts';
import { seededRandom } from '../../../internal/random.ts';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { Configuration } from '../../../raft/configuration.ts';
import { ErrLogNotFound } from '../../../raft/errors.ts';
import { isTailReplacing, type Log, LogType } from '../../../raft/ports/log.ts';
import { isAtomicStable } from '../../../raft/ports/stable.ts';
import { FileSnapshotStore } from '../../../snapshot/file/file-snapshot-store.ts';
import { SimNetwork } from '../network/network.ts';
import { SimTransport } from '../network/sim-transport.ts';
import { SLOW_WRITE_MS } from '../world/delays.ts';
import { Scheduler, SimProcess } from '../world/scheduler.ts';
import { corruptEntry, corruptSnapshot } from './corruption.ts';
import { SimDisk } from './disk.ts';
import { AtomicDiskStore, DiskStore } from './disk-log-store.ts';
import { SimFileSystem } from './sim-file-system.ts';

const SYNC_MS = 10;

function log(index: number, term = 1): Log {
  const data = Uint8Array.of(index);
  return { index, term, type: LogType.LogCommand, data, extensions: null, appendedAt: ZERO_TIME };
}

const watcher = { writeIssued() {}, snapshotAppeared() {}, writeSynced() {}, writeFailed() {} };

function setUp(seed = 1) {
  const scheduler = new Scheduler();
  const failures: string[] = [];
  const disk = new SimDisk(
    scheduler,
    seededRandom(seed),
    'd',
    { minSyncMs: SYNC_MS, maxSyncMs: SYNC_MS },
    { ...watcher, writeFailed: (name) => failures.push(name) },
  );
  const process = new SimProcess(scheduler, 'p');
  const run = (ms: number) =>
    scheduler.run(
      () => false,
      scheduler.nowMs + ms,
      () => {},
    );
  return { scheduler, disk, process, run, failures };
}

/** Tracks a promise's current state. */
function track(promise: Promise<unknown>): { now: string } {
  const box = { now: 'pending' };
  promise.then(
    () => {
      box.now = 'done';
    },
    (error: unknown) => {
      box.now = String(error);
    },
  );
  return box;
}

describe('SimDisk', () => {
  it('makes a write visible immediately and durable only after the sync', async () => {
    const { disk, process, run } = setUp();
    const write = track(new DiskStore(disk, process, 0).storeLogs([log(1), log(2)]));
    expect([disk.visible.lastIndex, disk.durable.lastIndex]).toEqual([2, 0]);
    await run(SYNC_MS - 1);
    expect([write.now, disk.durable.lastIndex]).toEqual(['pending', 0]);
    await run(1);
    expect([write.now, disk.durable.lastIndex]).toEqual(['done', 2]);
  });

  it('performs writes one at a time in call order', async () => {
    const { disk, process, run } = setUp();
    const store = new DiskStore(disk, process, 0);
    store.storeLogs([log(1), log(2), log(3)]);
    store.deleteRange(2, 3);
    store.storeLogs([log(2, 7)]);
    expect([disk.visible.lastIndex, disk.issued.termAt(2)]).toEqual([3, 7]);
    await run(3 * SYNC_MS);
    expect([disk.durable.firstIndex, disk.durable.lastIndex]).toEqual([1, 2]);
    expect(disk.durable.termAt(2)).toBe(7);
  });

  it('keeps unsynced writes visible after a kill and persists them on the next sync', async () => {
    const { disk, process, run } = setUp();
    const first = track(new DiskStore(disk, process, 0).storeLogs([log(1)]));
    process.kill();
    disk.crash('kill');
    await run(5 * SYNC_MS);
    expect([disk.visible.lastIndex, disk.durable.lastIndex]).toEqual([1, 0]);
    expect(first.now).toBe('pending');
    const { process: next } = { process: new SimProcess(new Scheduler(), 'q') };
    new DiskStore(disk, next, 0).setUint64(Uint8Array.of(65), 3);
    await run(SYNC_MS);
    expect([disk.durable.lastIndex, disk.durable.number('A')]).toEqual([1, 3]);
  });

  it('loses queued writes when the process is killed', async () => {
    const { disk, process, run } = setUp();
    const store = new DiskStore(disk, process, 0);
    store.storeLogs([log(1)]);
    store.storeLogs([log(2)]);
    disk.crash('kill');
    await run(5 * SYNC_MS);
    expect([disk.visible.lastIndex, disk.issued.lastIndex]).toEqual([1, 1]);
  });

  it('keeps or loses a write atomically on power loss during its sync', () => {
    const seen = new Set<string>();
    for (let seed = 0; seed < 40; seed += 1) {
      const { disk, process } = setUp(seed);
      new DiskStore(disk, process, 0).storeLogs([log(1), log(2)]);
      disk.crash('power-loss');
      seen.add(`${disk.visible.lastIndex} ${disk.durable.lastIndex}`);
    }
    expect([...seen].sort()).toEqual(['0 0', '2 2']);
  });

  it('can lose the second of two related writes in a crash', () => {
    const seen = new Set<string>();
    for (let seed = 0; seed < 60; seed += 1) {
      const { disk, process, scheduler } = setUp(seed);
      const store = new DiskStore(disk, process, 0);
      store.setUint64(Uint8Array.of(65), 1);
      store.setUint64(Uint8Array.of(66), 1);
      disk.crash('kill');
      const again = new DiskStore(disk, new SimProcess(scheduler, 'q'), 0);
      again.setUint64(Uint8Array.of(66), 2);
      disk.crash('power-loss');
      seen.add(`${disk.durable.number('A')} ${disk.durable.number('B')}`);
    }
    expect([...seen].sort()).toEqual(['0 0', '1 0', '1 2']);
  });

  it('leaves no data behind when a write fails with ENOSPC', async () => {
    const { disk, process, run, failures } = setUp();
    disk.nextFault = 'refuse';
    const refused = track(new DiskStore(disk, process, 0).storeLogs([log(1)]));
    await run(SYNC_MS);
    expect(refused.now).toContain('ENOSPC');
    expect(failures).toEqual(['d']);
    expect([disk.issued.lastIndex, disk.visible.lastIndex]).toEqual([0, 0]);
    const next = track(new DiskStore(disk, process, 0).storeLogs([log(1)]));
    await run(SYNC_MS);
    expect(next.now).toBe('done');
  });

  it('never persists a write whose sync failed, and discards it on a crash', async () => {
    const { disk, process, run } = setUp();
    const store = new DiskStore(disk, process, 0);
    disk.nextFault = 'sync-fails';
    const failed = track(store.storeLogs([log(1)]));
    store.setUint64(Uint8Array.of(65), 1);
    await run(2 * SYNC_MS);
    expect(failed.now).toContain('EIO');
    expect([disk.visible.lastIndex, disk.durable.lastIndex]).toEqual([1, 0]);
    disk.crash('kill');
    expect([disk.visible.lastIndex, disk.visible.number('A')]).toEqual([0, 1]);
  });

  it('blocks all later writes behind a hung write', async () => {
    const { disk, process, run } = setUp();
    const store = new DiskStore(disk, process, 0);
    disk.nextFault = 'hang';
    const first = track(store.storeLogs([log(1)]));
    const second = track(store.storeLogs([log(2)]));
    await run(1e7);
    expect([first.now, second.now, disk.isHanging]).toEqual(['pending', 'pending', true]);
    disk.crash('kill');
    expect(disk.isHanging).toBe(false);
  });
});

describe('DiskStore', () => {
  it('returns the disk contents as of the end of a delayed read', async () => {
    const { disk, process, run } = setUp();
    const store = new AtomicDiskStore(disk, process, 2);
    store.storeLogs([log(1), log(2)]);
    const kept = track(Promise.resolve(store.getLog(1)));
    const whole = store.getLogRange(1, 2, 1000);
    const lost = Promise.resolve(store.getLog(2));
    const refusal = expect(lost).rejects.toBe(ErrLogNotFound);
    const gone = expect(whole).rejects.toBe(ErrLogNotFound);
    disk.crash('kill');
    disk.visible.apply({ kind: 'delete', min: 2, max: 2 });
    await run(2);
    await refusal;
    await gone;
    expect(kept.now).toBe('done');
  });

  it('implements the optional methods only in the atomic variant, and copies its input', async () => {
    const { disk, process, run } = setUp();
    const plain = new DiskStore(disk, process, 0);
    expect([isTailReplacing(plain), isAtomicStable(plain)]).toEqual([false, false]);
    const store = new AtomicDiskStore(disk, process, 0);
    expect([isTailReplacing(store), isAtomicStable(store)]).toEqual([true, true]);
    const entry = log(1);
    store.storeLogs([entry, log(2), log(3)]);
    entry.data?.fill(99);
    store.replaceTail(2, [log(2, 5)]);
    await run(2 * SYNC_MS);
    expect(disk.durable.entry(1)?.data).toEqual(Uint8Array.of(1));
    expect([disk.durable.lastIndex, disk.durable.termAt(2)]).toEqual([2, 5]);
    expect(await store.getLogRange(1, 2, 0)).toHaveLength(1);
  });
});

describe('snapshots on a simulated disk', () => {
  async function open(seed = 1) {
    const parts = setUp(seed);
    const { scheduler, disk, process, run } = parts;
    const watcher = { requestSent() {}, replySent() {} };
    const network = new SimNetwork(scheduler, seededRandom(1), watcher);
    const transport = new SimTransport(network, process, 'sim:p', 100);
    /** Advances virtual time until `promise` settles. */
    const runUntilSettled = async <T>(promise: Promise<T>): Promise<T> => {
      for (const box = track(promise); box.now === 'pending';) await run(1);
      return promise;
    };
    const until = async (condition: () => boolean): Promise<void> => {
      while (!condition()) await run(0.1);
    };
    const openStore = (by: SimProcess) => {
      const fileSystem = new SimFileSystem(disk, by);
      return FileSnapshotStore.open('data', 2, { fileSystem, logger: silentLogger, clock: by });
    };
    const store = await runUntilSettled(openStore(process));
    const write = async () => {
      const sink = await runUntilSettled(store.create(1, 7, 2, new Configuration(), 1, transport));
      await runUntilSettled(sink.write(Uint8Array.of(1, 2, 3)));
      return sink;
    };
    /** Writes a snapshot up to the point where its rename is visible but not durable. */
    const writeUnsynced = async () => {
      const closed = track((await write()).close());
      await until(() => disk.visible.snapshotIndex === 7);
      expect([disk.issued.snapshotIndex, disk.durable.snapshotIndex]).toEqual([7, 0]);
      return closed;
    };
    const read = async (id: string) => {
      const opened = store.open(id);
      const bytes: number[] = [];
      for await (const chunk of (await runUntilSettled(opened)).reader) bytes.push(...chunk);
      return bytes;
    };
    return {
      ...parts,
      end: runUntilSettled,
      until,
      openStore,
      write,
      writeAlmost: writeUnsynced,
      read,
    };
  }

  it('become visible only when the sink is closed', async () => {
    const { disk, end: runUntilSettled, write, read } = await open();
    const sink = await write();
    expect(disk.visible.snapshotIndex).toBe(0);
    await runUntilSettled(sink.close());
    expect([disk.visible.snapshotIndex, disk.durable.snapshotIndex]).toEqual([7, 7]);
    expect(await read(sink.id())).toEqual([1, 2, 3]);
  });

  it('can disappear on power loss before the rename is synced', async () => {
    const left = new Set<number>();
    for (let seed = 1; seed <= 20; seed += 1) {
      const { disk, writeAlmost: writeUnsynced } = await open(seed);
      await writeUnsynced();
      disk.crash('power-loss');
      expect(disk.visible.snapshotIndex).toBe(disk.durable.snapshotIndex);
      left.add(disk.durable.snapshotIndex);
    }
    expect(left).toEqual(new Set([0, 7]));
  });

  it('become durable only when their parent directory is synced', async () => {
    const { disk, process, writeAlmost: writeUnsynced } = await open();
    await writeUnsynced();
    process.kill();
    disk.files.directory('data').sync()();
    disk.directorySynced();
    expect(disk.durable.snapshotIndex).toBe(0);
    disk.files.directory('data/snapshots').sync()();
    disk.directorySynced();
    expect(disk.durable.snapshotIndex).toBe(7);
  });

  it('become durable when the store is reopened after a kill', async () => {
    for (let seed = 1; seed <= 10; seed += 1) {
      const {
        scheduler,
        disk,
        process,
        end: runUntilSettled,
        openStore,
        writeAlmost: writeUnsynced,
      } = await open(seed);
      await writeUnsynced();
      process.kill();
      disk.crash('kill');
      expect([disk.visible.snapshotIndex, disk.durable.snapshotIndex]).toEqual([7, 0]);
      await runUntilSettled(openStore(new SimProcess(scheduler, 'q')));
      disk.crash('power-loss');
      expect(disk.visible.snapshotIndex).toBe(7);
    }
  });

  it('are visible but not durable when the final sync in close() fails', async () => {
    const { disk, until, writeAlmost: writeUnsynced } = await open();
    const closed = await writeUnsynced();
    disk.fileFaults.plan('sync-fails');
    await until(() => closed.now !== 'pending');
    expect(closed.now).toContain('EIO');
    const { issued, visible, durable } = disk;
    expect([issued, visible, durable].map(({ snapshotIndex }) => snapshotIndex)).toEqual([7, 7, 0]);
  });

  it('are either complete or absent after a failed final sync and power loss', async () => {
    const left = new Set<number>();
    for (let seed = 1; seed <= 40; seed += 1) {
      const {
        scheduler,
        disk,
        process,
        run,
        end: runUntilSettled,
        openStore,
        writeAlmost: writeUnsynced,
      } = await open(seed);
      await writeUnsynced();
      disk.fileFaults.plan('sync-fails');
      await run(seed);
      process.kill();
      disk.crash('power-loss');
      const store = await runUntilSettled(openStore(new SimProcess(scheduler, 'q')));
      const [newest] = await runUntilSettled(store.list());
      const names = [...disk.files.directory('data/snapshots').visible.keys()];
      expect(names.filter((name) => !name.endsWith('.tmp'))).toEqual(newest ? [newest.id] : []);
      expect(newest?.index ?? 0).toBe(disk.durable.snapshotIndex);
      if (newest !== undefined) {
        const { reader } = await runUntilSettled(store.open(newest.id));
        expect((await runUntilSettled(reader[Symbol.asyncIterator]().next())).value).toEqual(
          Uint8Array.of(1, 2, 3),
        );
      }
      left.add(disk.durable.snapshotIndex);
    }
    expect(left).toEqual(new Set([0, 7]));
  });

  it('leave no files behind when canceled or when a write fails', async () => {
    const { disk, end: runUntilSettled, write } = await open();
    await runUntilSettled((await write()).cancel());
    const sink = await write();
    disk.fileFaults.plan('sync-fails');
    await expect(runUntilSettled(sink.close())).rejects.toThrow('EIO');
    disk.isFull = true;
    await expect(write()).rejects.toThrow('ENOSPC');
    expect(disk.files.directory('data/snapshots').visible.size).toBe(0);
    expect(disk.visible.snapshots).toEqual([]);
  });

  it('fail the CRC check after a bit flip', async () => {
    const { disk, end: runUntilSettled, write, read } = await open();
    const sink = await write();
    await runUntilSettled(sink.close());
    expect(corruptSnapshot(disk)).toBe(true);
    await expect(read(sink.id())).rejects.toThrow('CRC mismatch');
  });
});

describe('entry corruption', () => {
  it('skips a deleted entry even if power loss could bring it back', async () => {
    const { disk, process, run } = setUp();
    const store = new DiskStore(disk, process, 0);
    store.storeLogs([log(1)]);
    await run(SYNC_MS);
    disk.nextFault = 'sync-fails';
    store.deleteRange(1, 1).catch(() => {});
    await run(SYNC_MS);
    expect([disk.visible.lastIndex, disk.durable.lastIndex]).toEqual([0, 1]);
    expect([corruptEntry(disk), disk.isCorrupt, disk.durable.isCorrupt(1)]).toEqual(
      Array(3).fill(false),
    );
  });

  it('fails reads until the entry is rewritten', async () => {
    const { disk, process, run } = setUp();
    const store = new DiskStore(disk, process, 0);
    store.storeLogs([log(1)]);
    await run(SYNC_MS);
    expect([corruptEntry(disk), disk.corruptionSeenMs]).toEqual([true, null]);
    expect(() => store.getLog(1)).toThrow('log 1 is corrupt');
    expect(disk.corruptionSeenMs).toBe(SYNC_MS);
    store.storeLogs([log(1)]);
    await run(SYNC_MS);
    expect(store.getLog(1)).toMatchObject({ index: 1 });
  });
});

describe('power loss during a write', () => {
  it('tears the write only in a non-atomic store', async () => {
    for (const tears of [false, true]) {
      const left = new Set<number>();
      for (let seed = 1; seed <= 40; seed += 1) {
        const { scheduler, process } = setUp();
        const speed = { minSyncMs: SYNC_MS, maxSyncMs: SYNC_MS };
        const disk = new SimDisk(scheduler, seededRandom(seed), 'd', speed, watcher, tears);
        void new DiskStore(disk, process, 0).storeLogs([log(1), log(2), log(3)]);
        disk.crash('power-loss');
        left.add(disk.durable.lastIndex);
      }
      expect([...left].sort()).toEqual(tears ? [0, 1, 2, 3] : [0, 3]);
    }
  });
});

it('reports a stall until its write finishes, even after the fault is cleared', async () => {
  const { disk, process, run } = setUp();
  disk.nextFault = 'stall';
  const write = track(disk.write(process, { kind: 'keys', writes: new Map([['key', 1]]) }));
  disk.nextFault = null;
  await run(SLOW_WRITE_MS - 1);
  expect([disk.isStalled, write.now]).toEqual([true, 'pending']);
  await run(2 * SYNC_MS);
  expect([disk.isStalled, write.now]).toEqual([false, 'done']);
});
