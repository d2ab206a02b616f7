import { buffer } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { Configuration } from '../raft/configuration.ts';
import type { SnapshotSink, SnapshotStore } from '../raft/ports/snapshot.ts';
import { newInmemTransport } from '../transport/index.ts';
import { BufferedWriter } from '../worker/thread-io.ts';
import { ChunkBuffer, MAX_COPIED_BYTES } from './chunk-buffer.ts';
import { createSinkStream, newFileSnapshotStore, newInmemSnapshotStore } from './index.ts';

interface Output {
  write(chunk: Uint8Array): Promise<unknown>;
  /** Finishes the snapshot and returns its data. */
  finish(): Promise<Buffer>;
}

async function sinkOf(store: SnapshotStore): Promise<Output & { sink: SnapshotSink }> {
  const sink = await store.create(1, 1, 1, new Configuration([]), 0, newInmemTransport('a')[1]);
  async function finish(): Promise<Buffer> {
    await sink.close();
    return buffer((await store.open(sink.id())).reader);
  }
  return { sink, write: (chunk) => sink.write(chunk), finish };
}

async function fileSink(): Promise<Output> {
  const directory = await temporaryDirectory(onTestFinished);
  return sinkOf(await newFileSnapshotStore(directory, 1, { write: () => true }));
}

async function workerSink(): Promise<Output> {
  const chunks: Buffer[] = [];
  const writer = new BufferedWriter(async (chunk) => void chunks.push(Buffer.from(chunk)));
  return {
    write: (chunk) => writer.write(chunk),
    finish: () => writer.flush().then(() => Buffer.concat(chunks)),
  };
}

async function sinkStream(): Promise<Output> {
  const { sink, finish } = await sinkOf(newInmemSnapshotStore());
  const stream = createSinkStream(sink);
  return {
    write: async (chunk) => stream.write(chunk),
    finish: () => finished(stream.end()).then(finish),
  };
}

const BUFFERING = { 'a file sink': fileSink, 'a worker thread’s sink': workerSink };
const ALL = {
  ...BUFFERING,
  'an in-memory sink': () => sinkOf(newInmemSnapshotStore()),
  'a sink stream': sinkStream,
};

describe.each(Object.entries(ALL))('%s', (_, open) => {
  it.each([10, 300_000, MAX_COPIED_BYTES])(
    'stores a reused chunk of %i bytes as it was at the call',
    async (sizeBytes) => {
      const output = await open();
      const reused = Buffer.alloc(sizeBytes);
      for (const value of [1, 2, 3]) void output.write(reused.fill(value));
      reused.fill(0);
      const expected = Buffer.concat([1, 2, 3].map((value) => Buffer.alloc(sizeBytes, value)));
      expect((await output.finish()).equals(expected)).toBe(true);
    },
  );
});

describe.each(Object.entries(BUFFERING))('%s with a chunk too large to copy', (_, open) => {
  it('keeps the order of writes that are not awaited', async () => {
    const output = await open();
    const large = Buffer.alloc(MAX_COPIED_BYTES + 1, 'large');
    const chunks = [Buffer.from('first'), large, large, Buffer.from('last')];
    for (const chunk of chunks) void output.write(chunk);
    expect((await output.finish()).equals(Buffer.concat(chunks))).toBe(true);
  });

  it('lets the caller reuse the chunk once its write has resolved', async () => {
    const output = await open();
    const large = Buffer.alloc(MAX_COPIED_BYTES + 1, 1);
    await output.write(large);
    large.fill(0);
    expect((await output.finish()).equals(large.fill(1))).toBe(true);
  });

  it('fails the snapshot if the chunk is reused earlier', async () => {
    const output = await open();
    const large = Buffer.alloc(MAX_COPIED_BYTES + 1, 1);
    const written = output.write(large);
    large.fill(2);
    await expect(written).rejects.toThrow('await sink.write()');
    await expect(output.finish()).rejects.toThrow('await sink.write()');
  });
});

it('needs only a few blocks of memory for a large chunk', () => {
  const chunks = new ChunkBuffer(65_536);
  const memory = new Set<ArrayBufferLike>();
  for (const block of chunks.append(new Uint8Array(2 * MAX_COPIED_BYTES)) ?? []) {
    memory.add(block.buffer);
    chunks.release(block);
  }
  expect(memory.size).toBeLessThan(3);
});
