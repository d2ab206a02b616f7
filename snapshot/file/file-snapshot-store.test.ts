import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { concatBytes, utf8, utf8ToString } from '../../internal/bytes.ts';
import { nodeFileSystem } from '../../internal/files/node-file-system.ts';
import { writesAsHclog } from '../../internal/log/hclog.ts';
import type { LogFields, Logger } from '../../internal/log/logger.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { Configuration } from '../../raft/configuration.ts';
import type { SnapshotSink, SnapshotStore } from '../../raft/ports/snapshot.ts';
import type { StoreFactory } from '../../testing/conformance/conformance.ts';
import {
  addressTransport,
  snapshotStoreConformance,
} from '../../testing/conformance/snapshot-store.ts';
import { FileSnapshotStore } from './file-snapshot-store.ts';
import { newFileSnapshotStore, newFileSnapshotStoreWithLogger } from './new-file-snapshot-store.ts';

let base = '';
beforeEach(async ({ onTestFinished }) => {
  base = join(await temporaryDirectory(onTestFinished), 'base');
});

const configuration = new Configuration([{ suffrage: 0, id: 'a', address: '127.0.0.1:7001' }]);

function openStore(retain = 2, logger: Logger = silentLogger): Promise<FileSnapshotStore> {
  return newFileSnapshotStoreWithLogger(base, retain, logger);
}

async function takeSnapshot(store: FileSnapshotStore, index: number, term = 3, text = 'x') {
  const sink = await store.create(1, index, term, configuration, 2, addressTransport);
  await sink.write(utf8(text));
  await sink.close();
  return sink.id();
}

async function textOf(store: FileSnapshotStore, id: string): Promise<string> {
  const chunks = await Array.fromAsync((await store.open(id)).reader);
  return utf8ToString(concatBytes(chunks));
}

async function indexesOf(store: FileSnapshotStore): Promise<number[]> {
  return (await store.list()).map(({ index }) => index);
}

function pathOf(...parts: string[]): string {
  return join(base, 'snapshots', ...parts);
}

/** Returns a logger that records each `level message` line with its fields. */
function recordingLogger() {
  const lines: [string, LogFields][] = [];
  const at = (level: string) => (fields: LogFields, message: string) => {
    lines.push([`${level} ${message}`, fields]);
  };
  const logger: Logger & { [writesAsHclog]: true } = {
    [writesAsHclog]: true,
    trace: at('trace'),
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
  };
  return { lines, logger };
}

const bases = new Map<SnapshotStore, string>();
const factory: StoreFactory<SnapshotStore> = {
  open: async () => {
    const store = await openStore();
    bases.set(store, base);
    return store;
  },
  reopen: (store) => newFileSnapshotStoreWithLogger(bases.get(store) ?? '', 2, silentLogger),
  close: () => {},
};

describe('FileSnapshotStore', () => {
  for (const { name, run } of snapshotStoreConformance(factory)) it(name, run);

  // Go: TestFileSnapshotStoreImpl, TestFileSnapshotSinkImpl
  it('implements SnapshotStore and SnapshotSink', async () => {
    const store = await openStore();
    const port: SnapshotStore = store;
    const sink: SnapshotSink = await store.create(1, 1, 1, configuration, 1, addressTransport);
    await sink.cancel();
    expect(await port.list()).toEqual([]);
  });

  // Go: TestFileSS_CreateSnapshotMissingParentDir
  it('creates a snapshot after its parent directory was deleted', async () => {
    const store = await openStore();
    await rm(base, { recursive: true });
    await takeSnapshot(store, 10);
    expect(await indexesOf(store)).toEqual([10]);
  });

  // Go: TestFileSS_CreateSnapshot
  it('lists a snapshot with metadata and bytes once it is closed', async () => {
    const store = await openStore();
    const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
    expect(await store.list()).toEqual([]);
    await sink.write(utf8('first\n'));
    await sink.write(utf8('second\n'));
    await sink.close();
    const expected = { version: 1, index: 10, term: 3, configurationIndex: 2, size: 13 };
    expect(await store.list()).toMatchObject([{ ...expected, configuration }]);
    expect(await textOf(store, sink.id())).toBe('first\nsecond\n');
  });

  // Go: TestFileSS_CancelSnapshot
  it('removes a canceled snapshot', async () => {
    const store = await openStore();
    const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
    await sink.write(utf8('data'));
    await sink.cancel();
    expect(await store.list()).toEqual([]);
    expect(await readdir(pathOf())).toEqual([]);
  });

  // Go: TestFileSS_Retention
  it('retains only the configured number of newest snapshots', async () => {
    const store = await openStore(2);
    for (let index = 10; index < 15; index += 1) await takeSnapshot(store, index);
    expect(await indexesOf(store)).toEqual([14, 13]);
    expect(await readdir(pathOf())).toHaveLength(2);
  });

  // Go: TestFileSS_BadPerm
  it('reports an inaccessible or unwritable directory', async () => {
    await writeFile(base, 'a file where the directory should be');
    await expect(openStore()).rejects.toThrow(/^snapshot path not accessible: /);
    await rm(base);
    await mkdir(pathOf('permTest'), { recursive: true });
    await expect(openStore()).rejects.toThrow(/^permissions test failed: /);
  });

  // Go: TestFileSS_MissingParentDir
  it('creates missing parent directories', async () => {
    base = join(base, 'deep', 'down');
    await openStore();
    expect(await readdir(pathOf())).toEqual([]);
  });

  // Go: TestFileSS_Ordering, hashicorp/raft#395
  it('sorts by term before index', async () => {
    const store = await openStore();
    await takeSnapshot(store, 204_917, 5);
    await takeSnapshot(store, 130_350, 36);
    expect(await indexesOf(store)).toEqual([130_350, 204_917]);
  });

  it('immediately reaps a new snapshot with a lower term than those retained', async () => {
    const store = await openStore(1);
    await takeSnapshot(store, 10, 36);
    await takeSnapshot(store, 20, 5);
    expect(await indexesOf(store)).toEqual([10]);
    expect(await readdir(pathOf())).toHaveLength(1);
  });

  it('accepts only version 1 and writes to a .tmp directory', async () => {
    const store = await openStore();
    for (const version of [0, 2]) {
      const create = store.create(version, 10, 3, configuration, 2, addressTransport);
      await expect(create).rejects.toThrow(`unsupported snapshot version ${version}`);
    }
    expect(await readdir(pathOf())).toEqual([]);
    const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
    expect(sink.id()).toMatch(/^3-10-\d{13}$/);
    expect(await readdir(pathOf())).toEqual([`${sink.id()}.tmp`]);
    await sink.cancel();
  });

  it.each([0, -1, 1.5, Number.NaN])('rejects a retain count of %s', async (retain) => {
    await expect(openStore(retain)).rejects.toThrow('must retain at least one snapshot');
    expect(existsSync(base)).toBe(false);
  });

  it('assigns unique IDs to snapshots with the same index and time', async () => {
    const clock = { wallTime: () => new Timestamp(7, 0) };
    const init = { fileSystem: nodeFileSystem, logger: silentLogger, clock };
    const ids = [await takeSnapshot(await FileSnapshotStore.open(base, 9, init), 10)];
    const store = await FileSnapshotStore.open(base, 9, init);
    ids.push(await takeSnapshot(store, 10), await takeSnapshot(store, 10));
    expect(ids).toEqual(['3-10-7000', '3-10-7001', '3-10-7002']);
    expect((await store.list()).map(({ id }) => id)).toEqual([...ids].reverse());
  });

  it('lists the latest snapshot of an index first, even if the clock moved backward', async () => {
    let seconds = 1_700_000_000;
    const clock = { wallTime: () => new Timestamp(seconds, 0) };
    const init = { fileSystem: nodeFileSystem, logger: silentLogger, clock };
    await takeSnapshot(await FileSnapshotStore.open(base, 1, init), 10);
    seconds -= 3600;
    const store = await FileSnapshotStore.open(base, 1, init);
    const id = await takeSnapshot(store, 10, 3, 'recovered');
    expect((await store.list()).map((meta) => meta.id)).toEqual([id]);
  });

  it('lets a reader finish after its snapshot is reaped, but not iterate twice', async () => {
    const store = await openStore(1);
    const { reader } = await store.open(await takeSnapshot(store, 10, 3, 'old'));
    await takeSnapshot(store, 11);
    let text = '';
    for await (const chunk of reader) text += utf8ToString(chunk);
    expect([text, await indexesOf(store)]).toEqual(['old', [11]]);
    expect(() => reader[Symbol.asyncIterator]()).toThrow('open the snapshot again');
  });

  it('rejects a snapshot ID that is a path', async () => {
    const store = await openStore();
    const id = await takeSnapshot(store, 10);
    for (const path of [`../snapshots/${id}`, `..\\snapshots\\${id}`, `${id}/`, '..', '.', '']) {
      await expect(store.open(path)).rejects.toMatchObject({
        code: 'ERR_SNAPSHOT_NOT_FOUND',
        message: expect.stringContaining(JSON.stringify(path)),
      });
    }
  });

  it('rejects a chunk that is not a Uint8Array', async () => {
    const sink = await (await openStore()).create(1, 1, 1, configuration, 1, addressTransport);
    const write: unknown = Reflect.apply(sink.write, sink, ['text']);
    await expect(write).rejects.toMatchObject({ code: 'ERR_INVALID_ARGUMENT' });
    await sink.cancel();
  });

  it('streams 64 MiB with bounded memory, without blocking the event loop', async () => {
    const store = await openStore();
    const sink = await store.create(1, 10, 3, configuration, 2, addressTransport);
    const chunk = new Uint8Array(1024 * 1024).fill(7);
    const before = process.memoryUsage().arrayBuffers;
    let peak = before;
    for (let i = 0; i < 64; i += 1) {
      await sink.write(chunk);
      peak = Math.max(peak, process.memoryUsage().arrayBuffers);
    }
    expect(peak - before).toBeLessThan(8 * 1024 * 1024);
    await sink.close();
    let turns = 0;
    let turning = setImmediate(function turn() {
      turns += 1;
      turning = setImmediate(turn);
    });
    const { reader } = await store.open(sink.id());
    clearImmediate(turning);
    expect(turns).toBeGreaterThan(16);
    let bytes = 0;
    for await (const part of reader) bytes += part.length;
    expect(bytes).toBe(64 * 1024 * 1024);
  });
});

describe('FileSnapshotStore crash and corruption handling', () => {
  it('removes only its own temporary directories after a crash', async () => {
    await mkdir(pathOf('3-10-1700000000000.tmp'), { recursive: true });
    await mkdir(pathOf('notes.tmp'));
    await writeFile(pathOf('3-10-1700000000001.tmp'), 'a file');
    const { lines, logger } = recordingLogger();
    const store = await openStore(2, logger);
    expect(await store.list()).toEqual([]);
    const id = await takeSnapshot(store, 11);
    const name = '3-10-1700000000000.tmp';
    expect(lines[0]).toEqual(['warn found temporary snapshot', { name }]);
    expect((await readdir(pathOf())).sort()).toEqual(['3-10-1700000000001.tmp', id, 'notes.tmp']);
  });

  it('keeps in-progress snapshots when a second store opens the directory to read', async () => {
    const store = await openStore(2);
    const create = (index: number) => store.create(1, index, 3, configuration, 2, addressTransport);
    const sinks = await Promise.all([11, 12].map(create));
    const reader = await openStore(2);
    expect(await reader.list()).toEqual([]);
    for (const sink of sinks) await sink.close();
    expect((await reader.list()).map(({ index }) => index)).toEqual([12, 11]);
  });

  it('rejects a checksum mismatch and logs both checksums', async () => {
    const { lines, logger } = recordingLogger();
    const store = await openStore(2, logger);
    const id = await takeSnapshot(store, 10, 3, '123456789');
    await writeFile(pathOf(id, 'state.bin'), '123456780');
    const failure = { message: 'CRC mismatch', code: 'ERR_SNAPSHOT_CORRUPT' };
    await expect(store.open(id)).rejects.toMatchObject(failure);
    const stored = Uint8Array.of(0x99, 0x5d, 0xc9, 0xbb, 0xdf, 0x19, 0x39, 0xfa);
    const computed = expect.any(Uint8Array);
    expect(lines.at(-1)).toEqual(['error CRC checksum failed', { stored, computed }]);
  });

  it.each(['1234567890', '12345678', ''])(
    'rejects a state file of the wrong size: %j',
    async (text) => {
      const store = await openStore();
      const id = await takeSnapshot(store, 10, 3, '123456789');
      await writeFile(pathOf(id, 'state.bin'), text);
      await expect(store.open(id)).rejects.toThrow(
        `state.bin size mismatch: expected 9 bytes, got ${text.length}`,
      );
    },
  );

  it('fails before the last chunk if the state file changes after open()', async () => {
    const store = await openStore();
    const id = await takeSnapshot(store, 10, 3, 'x'.repeat(600_000));
    const { reader } = await store.open(id);
    const bytes = new Uint8Array(await readFile(pathOf(id, 'state.bin')));
    bytes[599_999] = 0;
    await writeFile(pathOf(id, 'state.bin'), bytes);
    let lengthBytes = 0;
    const pass = async () => {
      for await (const chunk of reader) lengthBytes += chunk.length;
    };
    await expect(pass()).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_CORRUPT' });
    expect(lengthBytes).toBe(2 * 256 * 1024);
  });

  it('rejects metadata whose index does not match the snapshot ID', async () => {
    const store = await openStore();
    const id = await takeSnapshot(store, 10);
    const meta = await readFile(pathOf(id, 'meta.json'), 'utf8');
    await writeFile(pathOf(id, 'meta.json'), meta.replace('"Index":10', '"Index":30'));
    expect(await store.list()).toEqual([]);
    await expect(store.open(id)).rejects.toThrow('expected entry 10 of term 3, got 30 of term 3');
  });

  it('skips unreadable and newer-version snapshots with a warning', async () => {
    const { lines, logger } = recordingLogger();
    const store = await openStore(9, logger);
    const ids = [];
    for (let index = 1; index <= 5; index += 1) ids.push(await takeSnapshot(store, index));
    const [garbage = '', newer = '', renamed = '', missing = ''] = ids;
    await writeFile(pathOf(garbage, 'meta.json'), '{');
    const meta = await readFile(pathOf(newer, 'meta.json'), 'utf8');
    await writeFile(pathOf(newer, 'meta.json'), meta.replace(/1,"ID":"[^"]*"/, '2,"ID":[]'));
    await writeFile(pathOf(renamed, 'meta.json'), meta.replace(newer, '../../elsewhere'));
    await rm(pathOf(missing, 'meta.json'));
    await writeFile(pathOf('a-file'), '');
    lines.length = 0;
    expect(await indexesOf(store)).toEqual([5]);
    const error = expect.any(Error);
    const inOrder = lines.sort(([, a], [, b]) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
    expect(inOrder).toEqual([
      ['warn failed to read metadata', { name: garbage, error }],
      ['warn snapshot version not supported', { name: newer, version: 2 }],
      ['warn failed to read metadata', { name: renamed, error }],
      ['warn failed to read metadata', { name: missing, error }],
    ]);
    expect(await store.newestByName()).toMatchObject({ id: ids[4], index: 5 });
    await expect(store.open(garbage)).rejects.toThrow(/^malformed meta.json: /);
    await expect(store.open(newer)).rejects.toThrow('expected version 1 of meta.json, got 2');
  });

  it('never reaps a snapshot written by a newer release', async () => {
    const store = await openStore(1);
    const newer = await takeSnapshot(store, 1);
    await writeFile(pathOf(newer, 'meta.json'), '{"Version":2,"Index":"1"}');
    const next = await takeSnapshot(store, 2);
    await store.reapSnapshots();
    expect((await readdir(pathOf())).sort()).toEqual([newer, next]);
  });

  it('reaps an unreadable snapshot once enough newer ones exist', async () => {
    const store = await openStore(2);
    const snapshots = async () => (await readdir(pathOf())).sort();
    const takeCorruptSnapshot = async (index: number) => {
      const id = await takeSnapshot(store, index);
      await writeFile(pathOf(id, 'meta.json'), '{');
      return id;
    };
    const ids = [
      await takeCorruptSnapshot(1),
      await takeSnapshot(store, 2),
      await takeCorruptSnapshot(3),
    ];
    ids.push(await takeSnapshot(store, 4));
    expect(await snapshots()).toEqual(ids.slice(1));
    ids.push(await takeSnapshot(store, 5));
    expect(await snapshots()).toEqual(ids.slice(3));
  });
});

describe('newFileSnapshotStore logging', () => {
  it('writes hclog lines to the given output', async () => {
    const lines: string[] = [];
    const store = await newFileSnapshotStore(base, 1, { write: (line) => lines.push(line) });
    const id = await takeSnapshot(store, 10);
    await takeSnapshot(store, 11);
    // Paths that contain a space are quoted.
    expect(lines[0]).toMatch(
      /^\S+Z \[INFO\] {2}snapshot: creating new snapshot: path=.+\.tmp"?\n$/,
    );
    expect(lines.at(-1)).toMatch(new RegExp(`snapshot: reaping snapshot: path=.+${id}"?\n$`));
  });

  it('uses a logger passed as logOutput', async () => {
    const { lines, logger } = recordingLogger();
    await takeSnapshot(await newFileSnapshotStore(base, 1, logger), 10);
    expect(lines.map(([line]) => line)).toEqual(['info creating new snapshot']);
  });
});
