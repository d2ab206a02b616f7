import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setImmediate } from 'node:timers/promises';
import { createGzip, gunzipSync } from 'node:zlib';
import { expect, test, vi } from 'vitest';
import type { FSMSnapshot } from '../raft/ports/fsm.ts';
import { persistInto } from '../raft/runtime/snapshot/persist.ts';
import { createSinkStream } from './sink-stream.ts';

function sinkWith(write: (chunk: Uint8Array) => Promise<number>) {
  return { write: vi.fn(write), close: vi.fn(), cancel: vi.fn(), id: () => 'test' };
}

test('finishes after the last write and leaves the sink open', async () => {
  const chunks: Uint8Array[] = [];
  const sink = sinkWith(async (chunk) => {
    await setImmediate();
    chunks.push(chunk);
    return chunk.length;
  });
  await pipeline(['one ', 'two'], createGzip(), createSinkStream(sink));
  expect(gunzipSync(Buffer.concat(chunks)).toString()).toBe('one two');
  expect(sink.close).not.toHaveBeenCalled();
  expect(sink.cancel).not.toHaveBeenCalled();
});

test('applies backpressure while a write is pending', async () => {
  const sink = sinkWith(() => new Promise(() => {}));
  const stream = createSinkStream(sink);
  stream.write('first');
  expect(stream.write(new Uint8Array(stream.writableHighWaterMark))).toBe(false);
  await setImmediate();
  expect(sink.write).toHaveBeenCalledOnce();
});

test('fails the pipeline when a write throws', async () => {
  const failure = new Error('disk full');
  const sink = sinkWith(() => {
    throw failure;
  });
  await expect(pipeline(['a', 'b'], createSinkStream(sink))).rejects.toBe(failure);
  expect(sink.write).toHaveBeenCalledOnce();
  expect(sink.cancel).not.toHaveBeenCalled();
});

test('fails the pipeline when a write rejects without a reason', async () => {
  const sink = sinkWith(() => Promise.reject());
  await expect(pipeline(['a'], createSinkStream(sink))).rejects.toThrow();
});

function* failingSource() {
  yield 'first half';
  throw new Error('cannot encode');
}

test.each<[string, FSMSnapshot['persist']]>([
  [
    'does not await the stream',
    (sink) => void Readable.from(['state']).pipe(createSinkStream(sink)),
  ],
  [
    'suppresses a stream error',
    (sink) => pipeline(failingSource, createSinkStream(sink)).catch(() => {}),
  ],
])('fails the snapshot if persist() %s', async (_, persist) => {
  const sink = sinkWith(async (chunk) => chunk.length);
  await expect(persistInto(sink, { persist, release() {} })).rejects.toThrow('did not finish');
});
