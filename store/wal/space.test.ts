import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { voters } from '../../dev/fixtures/core.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { logOf } from '../../dev/fixtures/runtime.ts';
import { newRaft, type SnapshotSink } from '../../index.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { bootstrapCluster } from '../../raft/bootstrap.ts';
import { type Config, defaultConfig } from '../../raft/config.ts';
import { newInmemSnapshotStore } from '../../snapshot/inmem-snapshot-store.ts';
import { newInmemTransport } from '../../transport/inmem-transport.ts';
import { newWALStore, type WALStore } from './index.ts';

const SEGMENT_BYTES = 2 ** 20;
/** Allows for two files: two live segments, or one live segment and a spare. */
const MAX_REMAINING_BYTES = 2 * SEGMENT_BYTES + 2 ** 19;

let path = '';

beforeEach(async () => {
  path = await temporaryDirectory(onTestFinished);
});

async function logBytes(): Promise<number> {
  const names = await readdir(join(path, 'log'));
  const sizes = names.map(async (name) => {
    try {
      return (await stat(join(path, 'log', name))).size;
    } catch {
      return 0; // Deleted concurrently.
    }
  });
  return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0);
}

async function appendEntries(store: WALStore, count: number, size: number): Promise<void> {
  for (let i = 0; i < count; i += 1) await store.storeLog(logOf(store.lastIndex() + 1, 1, size));
}

it('shrinks to the live segment plus one spare after compaction', async () => {
  const store = await newWALStore({ path, segmentBytes: SEGMENT_BYTES });
  await appendEntries(store, 100, 100_000);
  await store.storeLog(logOf(101, 1, 8 * SEGMENT_BYTES));
  await appendEntries(store, 10, 1000);
  expect(await logBytes()).toBeGreaterThan(17_000_000);
  await store.deleteRange(1, 105);
  // Segments are removed asynchronously, once they have no readers.
  await expect.poll(logBytes).toBeLessThan(MAX_REMAINING_BYTES);
  await store.close();
  const reopened = await newWALStore({ path, segmentBytes: SEGMENT_BYTES });
  expect([reopened.firstIndex(), reopened.lastIndex()]).toEqual([106, 111]);
  expect(await logBytes()).toBeLessThan(MAX_REMAINING_BYTES);
  await reopened.close();
});

it('keeps no spare when the remaining entries span two segments', async () => {
  const store = await newWALStore({ path, segmentBytes: SEGMENT_BYTES });
  // Ten entries fill a file, so the last one is always the first in its file.
  await appendEntries(store, 11, 100_000);
  for (let round = 0; round < 3; round += 1) {
    await appendEntries(store, 10, 100_000);
    await store.deleteRange(1, store.lastIndex() - 2);
    await expect.poll(logBytes).toBeLessThan(MAX_REMAINING_BYTES);
  }
  await store.close();
});

it('recycles as many files as it is allowed, until that ends', async () => {
  await using store = await newWALStore({ path, segmentBytes: SEGMENT_BYTES });
  const files = async () => (await readdir(join(path, 'log'))).length;
  await appendEntries(store, 101, 100_000);
  await store.measureSpace(4 * SEGMENT_BYTES);
  await store.deleteRange(1, 90);
  await store.measureSpace(4 * SEGMENT_BYTES);
  expect(await files()).toBe(2 + 4);
  await appendEntries(store, 30, 100_000);
  expect(await files()).toBe(2 + 4);
  await store.measureSpace(0);
  expect(await files()).toBe(5);
  const logs = await Promise.all([91, 111, 131].map((index) => store.getLog(index)));
  expect(logs).toEqual([91, 111, 131].map((index) => logOf(index, 1, 100_000)));
});

it('deletes the recycled files when it closes', async () => {
  const store = await newWALStore({ path, segmentBytes: SEGMENT_BYTES });
  await appendEntries(store, 101, 100_000);
  await store.measureSpace(8 * SEGMENT_BYTES);
  await store.deleteRange(1, 90);
  await store.close();
  expect(await logBytes()).toBeLessThan(MAX_REMAINING_BYTES);
});

it('reclaims log space after the node takes a snapshot', async () => {
  const store = await newWALStore({ path, segmentBytes: SEGMENT_BYTES });
  const [, transport] = newInmemTransport('a:1');
  const config: Config = {
    ...defaultConfig(),
    localID: 'a',
    logger: silentLogger,
    trailingLogs: 9,
  };
  const snapshots = newInmemSnapshotStore();
  await bootstrapCluster(config, store, store, snapshots, transport, voters('a'));
  const fsm = {
    apply: () => null,
    snapshot: () => ({ persist: (sink: SnapshotSink) => sink.close(), release() {} }),
    restore: async () => {},
  };
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  for await (const isLeader of raft.leaderCh()) if (isLeader) break;
  const command = new Uint8Array(50_000);
  for (let i = 0; i < 20; i += 1) {
    await Promise.all(Array.from({ length: 10 }, () => raft.apply(command)));
  }
  expect(await logBytes()).toBeGreaterThan(10_000_000);
  await raft.snapshot();
  await expect.poll(logBytes).toBeLessThan(MAX_REMAINING_BYTES);
  expect(store.lastIndex() - store.firstIndex()).toBe(8);
  await raft.shutdown();
  await store.close();
});
