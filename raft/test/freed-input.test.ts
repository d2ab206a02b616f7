// An array whose memory was freed or transferred has length 0, but must never count as empty data.

import { describe, expect, it, type TestContext } from 'vitest';
import { newContext } from '../../dev/fixtures/context.ts';
import { detach, freedBytes } from '../../dev/fixtures/freed-buffers.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { commands } from '../../dev/fixtures/store/lmdb-blocks.ts';
import { msgpackCodec } from '../../internal/codec/msgpack-codec.ts';
import { SYNC_STEP_BYTES } from '../../internal/files/bulk-file.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { Encoder } from '../../internal/msgpack/encode.ts';
import { ReleasableReader } from '../../internal/releasable-reader.ts';
import { newFileSnapshotStore, newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore, newLogCache } from '../../store/index.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { newInmemTransport } from '../../transport/index.ts';
import { Configuration } from '../configuration.ts';
import { CheckedLogs } from '../runtime/log/checked-stores.ts';
import { ChunkPump } from '../runtime/snapshot/chunk-pump.ts';

const DETACHED = /is detached/;
const FIELDS = ['data', 'extensions'];
const KEY = Uint8Array.of(1);

const logsWith = (field: string, bytes: Uint8Array) =>
  commands(1, 2).map((log) => (log.index === 2 ? { ...log, [field]: bytes } : log));

it('rejects a freed array in the encoders, but not an empty one', () => {
  expect(() => new Encoder().bytes(freedBytes())).toThrow(DETACHED);
  expect(() => new Encoder().verbatim(freedBytes())).toThrow(DETACHED);
  expect(() => msgpackCodec.encode({ bytes: freedBytes() })).toThrow(/detached/);
  const encoder = new Encoder();
  encoder.bytes(new Uint8Array(10).subarray(10));
  expect([...encoder.finish()]).toEqual([0xa0]);
});

describe.each(['memory', 'LMDB', 'WAL'])('the %s store', (kind) => {
  async function open({ onTestFinished }: TestContext) {
    if (kind === 'memory') return newInmemStore();
    const path = await temporaryDirectory(onTestFinished);
    const store = await (kind === 'WAL' ? newWALStore(path) : newLMDBStore(path));
    onTestFinished(() => store.close());
    return store;
  }

  it.for(FIELDS)('rejects a batch with freed %s, and stays usable', async (field, context) => {
    const store = await open(context);
    const logs = logsWith(field, freedBytes());
    const text = `${field} of log 2 is detached`;
    await expect(async () => store.storeLogs(logs)).rejects.toThrow(text);
    await expect(async () => store.replaceTail(1, logs)).rejects.toThrow(text);
    await expect(async () => newLogCache(8, store).storeLogs(logs)).rejects.toThrow(text);
    expect(store.lastIndex()).toBe(0);
    await store.storeLogs(logsWith(field, new Uint8Array()));
    expect(store.lastIndex()).toBe(2);
  });

  it('rejects a freed key or value', async (context) => {
    const store = await open(context);
    await expect(async () => store.set(KEY, freedBytes())).rejects.toThrow(DETACHED);
    await expect(async () => store.set(freedBytes(), KEY)).rejects.toThrow(DETACHED);
    await store.set(KEY, new Uint8Array());
    expect(store.get(KEY)).toHaveLength(0);
  });
});

it.each(FIELDS)('rejects an entry that a store returns with freed %s', (field) => {
  const [store, bytes] = [newInmemStore(), new Uint8Array(100)];
  store.storeLogs(logsWith(field, bytes));
  detach(bytes);
  const checked = new CheckedLogs(store);
  expect(() => checked.getLog(2)).toThrow(DETACHED);
  expect(() => checked.getLogRange?.(1, 2, 1000)).toThrow(DETACHED);
});

it.for(['memory', 'file'])('rejects a freed chunk in the %s sink', async (kind, context) => {
  const directory = await temporaryDirectory(context.onTestFinished);
  const store =
    kind === 'file'
      ? await newFileSnapshotStore(directory, 1, silentLogger)
      : newInmemSnapshotStore();
  const [, transport] = newInmemTransport('a');
  const sink = await store.create(1, 1, 1, new Configuration(), 1, transport);
  await expect(sink.write(freedBytes())).rejects.toThrow(DETACHED);
  expect(await sink.write(new Uint8Array())).toBe(0);
  await sink.cancel();
});

it('fails the copy of a snapshot if a chunk is freed between two of its writes', async () => {
  const chunk = new Uint8Array(SYNC_STEP_BYTES + 1);
  async function* chunks() {
    yield chunk;
  }
  async function write({ length }: Uint8Array): Promise<number> {
    detach(chunk);
    return length;
  }
  const pump = new ChunkPump(newContext());
  const copied = pump.copy(new ReleasableReader(chunks()), { write }, chunk.length);
  await expect(copied).rejects.toThrow(DETACHED);
});
