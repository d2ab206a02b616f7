import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { silentLogger } from '../../../internal/log/logger.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import { FileSnapshotStore } from '../../../snapshot/file/file-snapshot-store.ts';
import { InmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { allBytes } from '../../../testing/kit/all-bytes.ts';
import { MemoryFileSystem } from '../../../testing/kit/memory-file-system.ts';
import { newInmemTransport } from '../../../transport/inmem-transport.ts';
import { Configuration } from '../../configuration.ts';
import type { ClosableReader, ReadCloserWrapper, SnapshotStore } from '../../ports/snapshot.ts';
import { restoreFsm } from '../../runtime/snapshot/restore-fsm.ts';
import { UserSnapshotFuture } from '../../runtime/snapshot/snapshot-loop.ts';

async function write(store: SnapshotStore): Promise<string> {
  const sink = await store.create(1, 1, 1, new Configuration(), 1, newInmemTransport('a')[1]);
  await sink.write(new Uint8Array(64));
  await sink.close();
  return sink.id();
}

/** Opens a snapshot of several chunks, in a store whose open files are tracked. */
async function openFromFile() {
  const fileSystem = new MemoryFileSystem();
  const openFiles = new Set<object>();
  const open = fileSystem.open.bind(fileSystem);
  fileSystem.open = async (path) => {
    const file = await open(path);
    openFiles.add(file);
    return Object.assign(file, { close: async () => void openFiles.delete(file) });
  };
  const init = { fileSystem, logger: silentLogger, chunkBytes: 16 };
  const store = await FileSnapshotStore.open('data', 1, init);
  return { ...(await store.open(await write(store))), openFiles };
}

it.each<[string, (reader: ClosableReader) => Promise<unknown>]>([
  ['close()', (reader) => reader.close()],
  ['disposal', (reader) => reader[Symbol.asyncDispose]()],
  ['a complete read', allBytes],
])("closes a snapshot's file after %s", async (_how, end) => {
  const { reader, openFiles } = await openFromFile();
  expect(openFiles.size).toBe(1);
  await end(reader);
  expect(openFiles.size).toBe(0);
  await reader.close();
});

it('fails a read after close(), instead of truncating the snapshot', async () => {
  const memory = new InmemSnapshotStore();
  for (const { reader } of [await openFromFile(), memory.open(await write(memory))]) {
    const chunks = reader[Symbol.asyncIterator]();
    await chunks.next();
    await reader.close?.();
    await expect(chunks.next()).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_CLOSED' });
  }
});

it('fails a read after a loop has closed the reader', async () => {
  const memory = new InmemSnapshotStore();
  for (const { reader } of [await openFromFile(), memory.open(await write(memory))]) {
    const chunks = reader[Symbol.asyncIterator]();
    await chunks.return?.();
    await expect(chunks.next()).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_CLOSED' });
  }
});

it("closes the file if an FSM abandons the store's own stream", async () => {
  const opened = await openFromFile();
  async function restore(reader: ReadCloserWrapper): Promise<void> {
    await reader.wrappedReadCloser()[Symbol.asyncIterator]().next();
  }
  await restoreFsm({ fsm: { restore }, logger: silentLogger }, opened);
  await expect.poll(() => opened.openFiles.size).toBe(0);
});

it("closes a custom store's stream that was never read", async () => {
  const { meta } = await openFromFile();
  const [ignored, unread] = [Readable.from([]), Readable.from([])];
  await restoreFsm({ fsm: { restore() {} }, logger: silentLogger }, { meta, reader: ignored });
  await expect.poll(() => ignored.destroyed).toBe(true);

  const future = new UserSnapshotFuture();
  future.taken(async () => ({ meta, reader: unread }));
  await (await future.open()).reader.close();
  expect(unread.destroyed).toBe(true);
});

it('leaves a borrowed stream for its owner to close', async () => {
  const stream = Readable.from([]);
  await ReleasableReader.borrow(stream).release();
  expect(stream.destroyed).toBe(false);
});
