import { describe, expect, it } from 'vitest';
import { detach } from '../../../dev/fixtures/freed-buffers.ts';
import { turn } from '../../../dev/fixtures/runtime.ts';
import { createSinkStream } from '../../../snapshot/sink-stream.ts';
import { codeOf } from '../../errors.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';
import { MemorySink, persistInto } from './persist.ts';
import { CHECKED_BYTES, MAX_CHUNK_BYTES, SlicingWriter } from './slicing-writer.ts';

it('rejects a snapshot whose sink stream is still open when persist() returns', async () => {
  const persist = (sink: SnapshotSink) => void createSinkStream(sink).write('first half');
  await expect(persistInto(new MemorySink(), { persist, release() {} })).rejects.toMatchObject({
    code: 'ERR_SNAPSHOT',
    message: expect.stringContaining('did not finish'),
  });
});

it.each([
  ['awaits', (sink: SnapshotSink) => sink.write(new Uint8Array(1))],
  ['does not await', (sink: SnapshotSink) => void sink.write(new Uint8Array(1))],
])('aborts without waiting for a write that persist() %s', async (_, persist) => {
  const sink = new MemorySink();
  sink.write = () => new Promise(() => {});
  const stop = new AbortController();
  const persisting = persistInto(sink, { persist, release() {} }, stop.signal);
  await turn();
  stop.abort(new Error('stopped'));
  await expect(Promise.race([persisting, turn()])).rejects.toThrow('stopped');
});

describe('a chunk that is too large to copy', () => {
  const newChunk = () => Buffer.alloc(MAX_CHUNK_BYTES + 1, 'large');

  async function written(persist: (sink: SnapshotSink) => unknown, sink = new MemorySink()) {
    await persistInto(sink, { persist: async (to) => void (await persist(to)), release() {} });
    return sink.chunks;
  }

  it('is written in slices, and in order with writes that are not awaited', async () => {
    const large = newChunk();
    const small = Buffer.from('a');
    const chunks = await written((sink) => {
      for (const chunk of [small, large, large, small]) void sink.write(chunk);
      small.fill('b');
    });
    expect(Math.max(...chunks.map(({ length }) => length))).toBeLessThan(MAX_CHUNK_BYTES);
    const expected = Buffer.concat([Buffer.from('a'), large, large, Buffer.from('a')]);
    expect(Buffer.concat(chunks).equals(expected)).toBe(true);
  });

  it('can be reused once its write has resolved', async () => {
    const large = newChunk();
    const chunks = await written((sink) => sink.write(large).then(() => large.fill(0)));
    expect(Buffer.concat(chunks).equals(newChunk())).toBe(true);
  });

  it('fails the snapshot if one byte changes earlier', async () => {
    const large = newChunk();
    const persisting = written((sink) => {
      void sink.write(large);
      large[3_000_001] = 0;
    });
    await expect(persisting).rejects.toThrow('await sink.write()');
  });

  it.each([
    [CHECKED_BYTES - 1, 'ERR_INVALID_ARGUMENT'],
    [CHECKED_BYTES, 'stored'],
  ])('is checked only up to a limit: a change at offset %i is %s', async (offset, outcome) => {
    const large = new Uint8Array(CHECKED_BYTES + 1);
    const persisting = written((sink) => {
      void sink.write(large);
      large[offset] = 1;
    });
    expect(await persisting.then(() => 'stored', codeOf)).toBe(outcome);
  });

  it('is not written after persist() has failed', async () => {
    const sink = new MemorySink();
    const persisting = written((to) => {
      void to.write(newChunk());
      throw new Error('cannot encode');
    }, sink);
    await expect(persisting).rejects.toThrow('cannot encode');
    const { sizeBytes } = sink;
    await turn();
    expect(sink.sizeBytes).toBe(sizeBytes);
    expect(sizeBytes).toBeLessThan(MAX_CHUNK_BYTES);
  });
});

it('rejects a chunk that is transferred after its checked part was written', async () => {
  const chunk = new Uint8Array(CHECKED_BYTES + 2 * MAX_CHUNK_BYTES);
  const writer = new SlicingWriter(async ({ byteOffset, length }) => {
    if (byteOffset >= CHECKED_BYTES) detach(chunk);
    return length;
  });
  await expect(writer.write(chunk)).rejects.toThrow(/is detached/);
});
