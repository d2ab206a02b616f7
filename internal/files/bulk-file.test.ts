import { setImmediate as turn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { BulkFile } from './bulk-file.ts';
import type { WritableFile } from './file-system.ts';

/** A file whose syncs finish only when the test says so. */
class ManualFile implements WritableFile {
  readonly bytes: number[] = [];
  readonly syncs: PromiseWithResolvers<void>[] = [];
  isClosed = false;

  async write(bytes: Uint8Array): Promise<void> {
    this.bytes.push(...bytes);
  }

  sync(): Promise<void> {
    const sync = Promise.withResolvers<void>();
    this.syncs.push(sync);
    return sync.promise;
  }

  async close(): Promise<void> {
    this.isClosed = true;
  }
}

it('stays at most two steps ahead of the last finished sync', async () => {
  const disk = new ManualFile();
  const file = new BulkFile(disk, 10);
  const bytes = Uint8Array.from({ length: 45 }, (_, at) => at);
  await file.write(bytes.subarray(0, 7));
  const writing = file.write(bytes.subarray(7));
  for (const writtenBytes of [20, 30, 40, 45]) {
    await turn();
    expect([disk.bytes.length, disk.syncs.length]).toEqual([writtenBytes, 1]);
    disk.syncs.pop()?.resolve();
  }
  await writing;
  expect(disk.bytes).toEqual([...bytes]);
});

it('reports a failed sync from every later step and sync', async () => {
  const disk = new ManualFile();
  const file = new BulkFile(disk, 10);
  await file.write(new Uint8Array(10));
  disk.syncs.pop()?.reject(new Error('EIO'));
  await turn();
  await expect(file.write(new Uint8Array(10))).rejects.toThrow('EIO');
  await expect(file.sync()).rejects.toThrow('EIO');
});

it('keeps the file open until a running sync has ended', async () => {
  const disk = new ManualFile();
  const file = new BulkFile(disk, 10);
  await file.write(new Uint8Array(10));
  const closing = file.close();
  await turn();
  expect(disk.isClosed).toBe(false);
  disk.syncs.pop()?.reject(new Error('EIO'));
  await closing;
  expect(disk.isClosed).toBe(true);
});
