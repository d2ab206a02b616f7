import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { fillYoungHeap } from '../internal/memory/gc.ts';
import { asError } from '../raft/errors.ts';
import type { Log } from '../raft/ports/log.ts';
import type { SnapshotSink } from '../raft/ports/snapshot.ts';
import { CHUNK_BYTES } from '../snapshot/file/file-snapshot-reader.ts';
import { encodeValue } from './cloned-values.ts';
import { packEntries, type StreamRequest, type StreamResponse } from './protocol.ts';

/** What one task of a worker thread reads and writes. */
export interface Streams {
  readonly reader?: AsyncIterable<Uint8Array> | undefined;
  readonly entries?: AsyncIterable<readonly Log[]>;
  readonly sink?: SnapshotSink;
  readonly onProgress?: () => void;
}

/** Serves a task's streams on the main thread. The task uses them through a `StreamClient`. */
export class StreamServer {
  /** The port to transfer to the task. */
  readonly threadPort: MessagePort;
  /** The first request that failed. */
  failure: { readonly kind: StreamRequest['kind']; readonly error: Error } | null = null;
  readonly #port: MessagePort;
  readonly #chunks: AsyncGenerator<Uint8Array<ArrayBuffer>, undefined>;
  readonly #batches: AsyncIterator<readonly Log[]> | undefined;
  readonly #sink: SnapshotSink | undefined;
  readonly #onProgress: (() => void) | undefined;
  #responding = Promise.resolve();

  constructor({ reader, entries, sink, onProgress }: Streams) {
    ({ port1: this.#port, port2: this.threadPort } = new MessageChannel());
    this.#chunks = transferableChunks(reader ?? []);
    this.#batches = entries?.[Symbol.asyncIterator]();
    this.#sink = sink;
    this.#onProgress = onProgress;
    this.#port.on('message', this.#onRequest);
  }

  /** Fails the task's remaining requests. Resolves once the streams are no longer in use. */
  close(): Promise<void> {
    this.#port.off('message', this.#onRequest);
    this.#port.close();
    return this.#responding;
  }

  readonly #onRequest = (request: StreamRequest): void => {
    this.#responding = this.#responding.then(async () => {
      try {
        const bytes = await this.#perform(request);
        this.#send({ bytes }, bytes === null ? [] : [bytes.buffer]);
      } catch (thrown) {
        const error = asError(thrown);
        this.failure ??= { kind: request.kind, error };
        this.#send({ error: encodeValue(error) });
      }
    });
  };

  #send(response: StreamResponse, transferList: ArrayBuffer[] = []): void {
    this.#port.postMessage(response, transferList);
  }

  async #perform(request: StreamRequest): Promise<Uint8Array<ArrayBuffer> | null> {
    switch (request.kind) {
      case 'read':
        return (await this.#chunks.next()).value ?? null;
      case 'readEntries': {
        const batch = await this.#batches?.next();
        if (batch === undefined || batch.done) return null;
        const packed = packEntries(batch.value);
        // Otherwise, the batches of a long log accumulate and count toward the memory limit.
        fillYoungHeap(packed.length);
        return packed;
      }
      case 'write':
        await this.#sink?.write(request.chunk);
        return null;
      case 'progress':
        this.#onProgress?.();
        return null;
    }
  }
}

/**
 * Yields the data in chunks of bounded size. Each is a copy, because transferring a store's own
 * buffer to the worker thread would detach it.
 */
async function* transferableChunks(
  reader: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array<ArrayBuffer>, undefined> {
  for await (const chunk of reader) {
    for (let offset = 0; offset < chunk.length; offset += CHUNK_BYTES) {
      yield new Uint8Array(chunk.subarray(offset, offset + CHUNK_BYTES));
    }
  }
}
