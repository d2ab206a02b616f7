import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { utf8 } from '../../internal/bytes.ts';
import type { FileSystem, ReadableFile, WritableFile } from '../../internal/files/file-system.ts';
import { nodeFileSystem } from '../../internal/files/node-file-system.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { Configuration } from '../../raft/configuration.ts';
import { addressTransport } from '../../testing/conformance/snapshot-store.ts';
import { FileSnapshotStore } from './file-snapshot-store.ts';
import { newFileSnapshotStoreWithLogger } from './new-file-snapshot-store.ts';

let base = '';
beforeEach(async ({ onTestFinished }) => {
  base = join(await temporaryDirectory(onTestFinished), 'base');
});

/** Wraps the real file system to record calls, count open handles and inject failures. */
class WatchedFileSystem implements FileSystem {
  readonly calls: string[] = [];
  openHandles = 0;
  /** The index of the call that should fail. */
  failAt = Number.POSITIVE_INFINITY;
  failOn: (call: string) => boolean = () => false;

  join(...parts: string[]): string {
    return nodeFileSystem.join(...parts);
  }

  makeDirectory(path: string): Promise<void> {
    return this.#intercept(`makeDirectory ${basename(path)}`, () =>
      nodeFileSystem.makeDirectory(path),
    );
  }

  list(path: string) {
    return this.#intercept(`list ${basename(path)}`, () => nodeFileSystem.list(path));
  }

  rename(from: string, to: string): Promise<void> {
    const call = `rename ${basename(from)} ${basename(to)}`;
    return this.#intercept(call, () => nodeFileSystem.rename(from, to));
  }

  remove(path: string): Promise<void> {
    return this.#intercept(`remove ${basename(path)}`, () => nodeFileSystem.remove(path));
  }

  syncDirectory(path: string): Promise<void> {
    return this.#intercept(`syncDirectory ${basename(path)}`, () =>
      nodeFileSystem.syncDirectory(path),
    );
  }

  async create(path: string): Promise<WritableFile> {
    const name = basename(path);
    const file = await this.#intercept(`create ${name}`, () => nodeFileSystem.create(path));
    this.openHandles += 1;
    return {
      write: (bytes) => this.#intercept(`write ${name}`, () => file.write(bytes)),
      sync: () => this.#intercept(`sync ${name}`, () => file.sync()),
      close: this.#closing(name, file),
    };
  }

  async open(path: string): Promise<ReadableFile> {
    const name = basename(path);
    const file = await this.#intercept(`open ${name}`, () => nodeFileSystem.open(path));
    this.openHandles += 1;
    return {
      size: () => file.size(),
      read: (into, position) => this.#intercept(`read ${name}`, () => file.read(into, position)),
      close: this.#closing(name, file),
    };
  }

  /** As in POSIX, the handle is released even if close fails. */
  #closing(name: string, file: { close(): Promise<void> }): () => Promise<void> {
    let closed = false;
    return async () => {
      if (closed) return;
      closed = true;
      this.openHandles -= 1;
      await file.close();
      await this.#intercept(`close ${name}`, async () => {});
    };
  }

  async #intercept<T>(call: string, perform: () => Promise<T>): Promise<T> {
    this.calls.push(call);
    if (this.calls.length - 1 === this.failAt || this.failOn(call)) {
      throw new Error(`injected failure: ${call}`);
    }
    return perform();
  }
}

const configuration = new Configuration([{ suffrage: 0, id: 'a', address: '127.0.0.1:7001' }]);

async function newStore(fileSystem: FileSystem, retain = 1): Promise<FileSnapshotStore> {
  return FileSnapshotStore.open(base, retain, { fileSystem, logger: silentLogger });
}

async function takeSnapshot(store: FileSnapshotStore, index: number): Promise<string> {
  const sink = await store.create(1, index, 3, configuration, 2, addressTransport);
  try {
    await sink.write(utf8('some bytes'));
  } catch (error) {
    await sink.cancel();
    throw error;
  }
  await sink.close();
  return sink.id();
}

it('syncs files and directory, renames, syncs the parent, then reaps', async () => {
  const disk = new WatchedFileSystem();
  const store = await newStore(disk);
  const old = await takeSnapshot(store, 10);
  disk.calls.length = 0;
  const id = await takeSnapshot(store, 11);
  const from = disk.calls.indexOf('write state.bin');
  const reading = /^(open|read|close|list) /;
  const reaped = disk.calls.indexOf(`rename ${old} ${old}.tmp`);
  expect(disk.calls.slice(from, reaped).filter((call) => !reading.test(call))).toEqual([
    'write state.bin',
    'sync state.bin',
    'create meta.json',
    'write meta.json',
    'sync meta.json',
    `syncDirectory ${id}.tmp`,
    `rename ${id}.tmp ${id}`,
    'syncDirectory snapshots',
  ]);
  expect(disk.calls.slice(reaped)).toEqual([
    `rename ${old} ${old}.tmp`,
    'syncDirectory snapshots',
    `remove ${old}.tmp`,
  ]);
});

it('syncs the base directory after creating the snapshot directory', async () => {
  const disk = new WatchedFileSystem();
  await newStore(disk);
  expect(disk.calls.slice(0, 2)).toEqual(['makeDirectory snapshots', 'syncDirectory base']);
});

it('leaves a complete snapshot or none, whichever call fails', async () => {
  const dryRunDisk = new WatchedFileSystem();
  const dryRunStore = await newStore(dryRunDisk);
  await takeSnapshot(dryRunStore, 10);
  const callsBefore = dryRunDisk.calls.length;
  await takeSnapshot(dryRunStore, 11);
  const calls = dryRunDisk.calls.length - callsBefore;
  expect(calls).toBeGreaterThan(15);
  let failures = 0;
  for (let nth = 0; nth < calls; nth += 1) {
    base = join(base, '..', String(nth));
    const disk = new WatchedFileSystem();
    const store = await newStore(disk);
    await takeSnapshot(store, 10);
    disk.failAt = disk.calls.length + nth;
    const failed = await takeSnapshot(store, 11).then(
      () => false,
      () => true,
    );
    if (failed) failures += 1;
    const what = `after ${disk.calls[disk.failAt]}`;
    expect(disk.openHandles, what).toBe(0);
    const isRenamed = disk.calls
      .slice(disk.failAt - nth, disk.failAt)
      .some((call) => call.startsWith('rename '));
    if (!isRenamed) expect(await readdir(join(base, 'snapshots')), what).toHaveLength(1);
    expect(await (await newStore(nodeFileSystem)).list(), what).toMatchObject([
      { index: isRenamed ? 11 : 10 },
    ]);
  }
  expect(failures).toBeGreaterThan(9);
});

it('leaves a complete snapshot if syncing the parent directory fails', async () => {
  const disk = new WatchedFileSystem();
  const store = await newStore(disk);
  const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
  await sink.write(utf8('some bytes'));
  disk.failOn = (call) => call === 'syncDirectory snapshots';
  await expect(sink.close()).rejects.toThrow('injected failure');
  await sink.cancel();
  const { meta, reader } = await store.open(sink.id());
  await reader[Symbol.asyncIterator]().return?.();
  expect(meta.size).toBe(10);
});

// Go: hashicorp/raft#714
it('leaks no handle or directory when fsync fails', async () => {
  for (const end of ['close', 'cancel'] as const) {
    const disk = new WatchedFileSystem();
    const store = await newStore(disk);
    disk.failOn = (call) => call === 'sync state.bin' || call === 'write state.bin';
    const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
    await sink.write(utf8('some bytes'));
    if (end === 'close') await expect(sink.close()).rejects.toThrow('injected failure');
    else await sink.cancel();
    expect(disk.openHandles).toBe(0);
    expect(await readdir(join(base, 'snapshots'))).toEqual([]);
  }
});

it('fails the snapshot after one failed write, even if the disk recovers', async () => {
  const disk = new WatchedFileSystem();
  const store = await newStore(disk);
  const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
  disk.failOn = (call) => call === 'write state.bin';
  const chunk = new Uint8Array(300_000);
  // Disk writes are pipelined, so the first write's failure is reported by the second call.
  await sink.write(chunk);
  disk.failOn = () => false;
  await expect(sink.write(chunk)).rejects.toThrow('injected failure: write state.bin');
  await expect(sink.close()).rejects.toThrow('injected failure: write state.bin');
  await sink.cancel();
  expect([await store.list(), disk.openHandles]).toEqual([[], 0]);
});

it('syncs a large snapshot in the background, and rejects close() if that sync fails', async () => {
  for (const [end, fails] of [
    ['cancel', true],
    ['close', true],
    ['close', false],
  ] as const) {
    const disk = new WatchedFileSystem();
    const init = { fileSystem: disk, logger: silentLogger, chunkBytes: 10, syncStepBytes: 1000 };
    const store = await FileSnapshotStore.open(base, 1, init);
    const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
    disk.failOn = (call) => fails && call === 'sync state.bin';
    await sink.write(new Uint8Array(1280));
    expect(disk.calls.filter((call) => call === 'sync state.bin')).toHaveLength(1);
    disk.failOn = () => false;
    if (end === 'cancel') await sink.cancel();
    else if (fails) await expect(sink.close()).rejects.toThrow('injected failure: sync');
    else await sink.close();
    expect([(await store.list()).length, disk.openHandles]).toEqual([fails ? 0 : 1, 0]);
  }
});

it('interrupts a large write, and those queued behind it, on cancel()', async () => {
  const disk = new WatchedFileSystem();
  const init = { fileSystem: disk, logger: silentLogger, chunkBytes: 10 };
  const store = await FileSnapshotStore.open(base, 1, init);
  const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
  disk.failOn = () => {
    void sink.cancel();
    return false;
  };
  for (const write of [sink.write(new Uint8Array(1000)), sink.write(new Uint8Array(1000))]) {
    await expect(write).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_CLOSED' });
  }
  await sink.cancel();
  expect(disk.calls.filter((call) => call === 'write state.bin')).toHaveLength(1);
  expect([await readdir(join(base, 'snapshots')), disk.openHandles]).toEqual([[], 0]);
});

it('rejects close() if the final write fails', async () => {
  const disk = new WatchedFileSystem();
  const store = await newStore(disk);
  const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
  await sink.write(new Uint8Array(10));
  disk.failOn = (call) => call === 'write state.bin';
  await expect(sink.close()).rejects.toThrow('injected failure: write state.bin');
  expect([await store.list(), disk.openHandles]).toEqual([[], 0]);
});

it('lets the caller reuse a chunk as soon as write() resolves', async () => {
  const disk = new WatchedFileSystem();
  const store = await newStore(disk);
  const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
  const bytes = Uint8Array.from({ length: 1_500_000 }, (_, at) => (at * at) % 251);
  for (let at = 0; at < bytes.length; at += 100_000) {
    const chunk = bytes.slice(at, at + 100_000);
    await sink.write(chunk);
    chunk.fill(0);
  }
  await sink.close();
  const { reader } = await store.open(sink.id());
  const read = await Array.fromAsync(reader);
  expect(Buffer.concat(read).equals(bytes)).toBe(true);
});

it.each(['read', 'writeInWorkerThread'])('stores nothing of a write after %s()', async (call) => {
  const store = await newFileSnapshotStoreWithLogger(base, 1, silentLogger);
  const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
  const summary = { sizeBytes: 0, crc: new Uint8Array(8) };
  const ending =
    call === 'read'
      ? sink.read().then(({ reader }) => reader.close())
      : sink.writeInWorkerThread(async () => summary);
  await expect(sink.write(utf8('late'))).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_CLOSED' });
  await ending;
  await sink.close();
  expect(await readFile(join(base, 'snapshots', sink.id(), 'state.bin'), 'utf8')).toBe('');
});

it('returns the same result from a second close()', async () => {
  const disk = new WatchedFileSystem();
  const store = await newStore(disk);
  const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
  disk.failOn = (call) => call === 'sync meta.json';
  const first = sink.close();
  await expect(sink.close()).rejects.toThrow('injected failure');
  await expect(first).rejects.toThrow('injected failure');
});

it('keeps a durable snapshot when an old one cannot be reaped, and reaps it later', async () => {
  const disk = new WatchedFileSystem();
  const store = await newStore(disk);
  const old = await takeSnapshot(store, 10);
  disk.failOn = (call) => call.startsWith(`rename ${old}`);
  await takeSnapshot(store, 11);
  await expect(store.reapSnapshots()).rejects.toThrow('injected failure');
  expect(await readdir(join(base, 'snapshots'))).toHaveLength(2);
  disk.failOn = () => false;
  await store.reapSnapshots();
  expect(await readdir(join(base, 'snapshots'))).toHaveLength(1);
});

it.each<[string, (call: string, previous?: string) => boolean]>([
  ['its removal', (call) => call.startsWith('remove ')],
  ['the sync after its rename', (_, previous = '') => /^rename .*\.tmp$/.test(previous)],
])('frees a reaped snapshot later if %s fails', async (_, fails) => {
  const disk = Object.assign(new WatchedFileSystem(), {
    measure: async () => ({ device: 0, totalBytes: 1e9, freeBytes: 1e9 }),
    sizeOf: async (path: string) => (await readFile(path)).length,
  });
  const store = await newStore(disk);
  const old = await takeSnapshot(store, 10);
  disk.failOn = (call) => fails(call, disk.calls.at(-2));
  const id = await takeSnapshot(store, 11);
  // As part of the next snapshot, its size would be promised to commands.
  expect(await store.measureSpace(id)).toMatchObject({ unfinishedBytes: 0, replaceableBytes: 10 });
  disk.failOn = () => false;
  disk.calls.length = 0;
  await store.reapEarly(id);
  expect(disk.calls.slice(0, 2)).toEqual(['syncDirectory snapshots', `remove ${old}.tmp`]);
  expect(await readdir(join(base, 'snapshots'))).toEqual([id]);
  expect(await store.measureSpace(id)).toMatchObject({ replaceableBytes: 0 });
});

it('retries a failed cancel() at the next snapshot, and keeps one in progress', async () => {
  const disk = new WatchedFileSystem();
  const store = await newStore(disk);
  const create = (index: number) => store.create(1, index, 3, configuration, 2, addressTransport);
  const [canceled, open] = [await create(10), await create(11)];
  disk.failOn = (call) => call.startsWith('remove ');
  await expect(canceled.cancel()).rejects.toThrow('injected failure');
  disk.failOn = () => false;
  await (await create(12)).cancel();
  expect(await readdir(join(base, 'snapshots'))).toEqual([`${open.id()}.tmp`]);
  await open.cancel();
});

it('counts only its own temporary directories as unfinished', async () => {
  const store = await newStore(nodeFileSystem);
  await mkdir(join(base, 'snapshots', 'backup.tmp'));
  await writeFile(join(base, 'snapshots', 'backup.tmp', 'state.bin'), 'a copy');
  const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
  await sink.write(utf8('some bytes'));
  await (await sink.read()).reader.close();
  expect(await store.measureSpace()).toMatchObject({ unfinishedBytes: 10, replaceableBytes: 0 });
  await sink.cancel();
});

it('removes a leftover temporary directory before the first snapshot after a restart', async () => {
  const disk = new WatchedFileSystem();
  const store = await newStore(disk);
  disk.failOn = (call) => call === 'sync meta.json' || call.startsWith('remove ');
  await expect(takeSnapshot(store, 10)).rejects.toThrow('injected failure: sync meta.json');
  expect(await readdir(join(base, 'snapshots'))).toHaveLength(1);
  const id = await takeSnapshot(await newStore(nodeFileSystem), 11);
  expect(await readdir(join(base, 'snapshots'))).toEqual([id]);
});

it('closes the state file when open() fails or the reader is abandoned', async () => {
  const disk = new WatchedFileSystem();
  const store = await newStore(disk);
  const id = await takeSnapshot(store, 10);
  disk.failOn = (call) => call === 'read state.bin';
  await expect(store.open(id)).rejects.toThrow('injected failure');
  expect(disk.openHandles).toBe(0);
  disk.failOn = () => false;
  const { reader } = await store.open(id);
  expect(disk.openHandles).toBe(1);
  await reader[Symbol.asyncIterator]().return?.();
  expect(disk.openHandles).toBe(0);
  for await (const _ of (await store.open(id)).reader) break;
  expect(disk.openHandles).toBe(0);
  await writeFile(join(base, 'snapshots', id, 'state.bin'), 'SOME BYTES');
  await expect(store.open(id)).rejects.toThrow('CRC mismatch');
  expect(disk.openHandles).toBe(0);
});
