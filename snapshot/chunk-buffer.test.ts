import { buffer } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { Configuration } from '../raft/configuration.ts';
import type { SnapshotStore } from '../raft/ports/snapshot.ts';
import { newInmemTransport } from '../transport/index.ts';
import { BufferedWriter } from '../worker/thread-io.ts';
import { newFileSnapshotStore, newInmemSnapshotStore } from './index.ts';

interface Output {
  write(chunk: Uint8Array): Promise<unknown>;
  /** Finishes the snapshot and returns its data. */
  finish(): Promise<Buffer>;
}

async function sinkOf(store: SnapshotStore): Promise<Output> {
  const sink = await store.create(1, 1, 1, new Configuration([]), 0, newInmemTransport('a')[1]);
  async function finish(): Promise<Buffer> {
    await sink.close();
    return buffer((await store.open(sink.id())).reader);
  }
  return { write: (chunk) => sink.write(chunk), finish };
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

const SINKS = {
  'a file sink': fileSink,
  'a worker thread’s sink': workerSink,
  'an in-memory sink': () => sinkOf(newInmemSnapshotStore()),
};

describe.each(Object.entries(SINKS))('%s', (_, open) => {
  it.each([10, 300_000, 5_000_000])(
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
