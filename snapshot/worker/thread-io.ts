/** The input and output of a build, as seen from the worker thread. */
import { closeSync, fsyncSync, openSync, writeFileSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import type { MessagePort } from 'node:worker_threads';
import { Crc64 } from '../../internal/checksum/crc64.ts';
import { type Deferred, newDeferred } from '../../internal/deferred.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { assertBytes } from '../../internal/validators.ts';
import type { Log } from '../../raft/ports/log.ts';
import { CHUNK_BYTES } from '../file/file-snapshot-reader.ts';
import {
  type BuildRequest,
  type BuildResponse,
  type FileSummary,
  unpackEntries,
} from './protocol.ts';

/** Sends requests to the main thread. */
export class MainThreadClient {
  readonly #port: MessagePort;
  readonly #pending: Deferred<BuildResponse>[] = [];
  readonly #controller = new AbortController();

  constructor(port: MessagePort) {
    this.#port = port;
    port.on('message', (response: BuildResponse) => this.#pending.shift()?.resolve(response));
    port.on('close', () => {
      const reason = new RaftError('ERR_SNAPSHOT_CANCELLED', 'the snapshot was cancelled');
      this.#controller.abort(reason);
      for (const response of this.#pending.splice(0)) response.reject(reason);
    });
  }

  /** Aborted when the main thread cancels the build. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  readBase(): AsyncIterable<Uint8Array> {
    return this.#readAll({ kind: 'readBase' });
  }

  async *readEntries(): AsyncGenerator<Log[]> {
    for await (const bytes of this.#readAll({ kind: 'readEntries' })) yield unpackEntries(bytes);
  }

  async write(chunk: Uint8Array): Promise<void> {
    const copy = new Uint8Array(chunk);
    await this.#request({ kind: 'write', chunk: copy }, [copy.buffer]);
  }

  async *#readAll(request: BuildRequest): AsyncGenerator<Uint8Array> {
    for (;;) {
      const bytes = await this.#request(request);
      if (bytes === null) return;
      yield bytes;
    }
  }

  #request(request: BuildRequest, transferList: ArrayBuffer[] = []): Promise<BuildResponse> {
    this.signal.throwIfAborted();
    const response = newDeferred<BuildResponse>();
    this.#pending.push(response);
    this.#port.postMessage(request, transferList);
    return response.promise;
  }
}

/**
 * Collects the FSM's writes into chunks, and writes those to the snapshot file or to the main
 * thread. File writes are synchronous, to keep libuv's thread pool free for the log store.
 */
export class BuildOutput {
  readonly #id: string;
  readonly #main: MainThreadClient;
  readonly #path: string | null;
  #fd: number | null = null;
  readonly #checksum = new Crc64();
  readonly #buffer = new Uint8Array(CHUNK_BYTES);
  #bufferedBytes = 0;
  #sizeBytes = 0;
  /** Orders writes that the FSM does not await. After one write fails, all later ones fail. */
  #lastWrite = Promise.resolve(0);

  constructor(id: string, path: string | null, main: MainThreadClient) {
    this.#id = id;
    this.#main = main;
    this.#path = path;
  }

  /** Must be called before the first write. */
  open(): void {
    // 'r+' does not recreate the file of a snapshot that was cancelled.
    if (this.#path !== null) this.#fd = openSync(this.#path, 'r+');
  }

  id(): string {
    return this.#id;
  }

  write(chunk: Uint8Array): Promise<number> {
    this.#lastWrite = this.#lastWrite.then(() => this.#append(assertBytes('chunk', chunk)));
    return this.#lastWrite;
  }

  /** Flushes and syncs the data. All writes must have completed. */
  async finish(): Promise<FileSummary> {
    if (this.#bufferedBytes > 0) await this.#flush();
    if (this.#fd !== null) fsyncSync(this.#fd);
    return { sizeBytes: this.#sizeBytes, crc: this.#checksum.digest() };
  }

  /**
   * Closes the file after pending writes have finished. The process may reuse the descriptor
   * immediately, so a late write could reach another file.
   */
  async close(): Promise<void> {
    await this.#lastWrite.catch(() => {});
    if (this.#fd !== null) closeSync(this.#fd);
  }

  async #append(chunk: Uint8Array): Promise<number> {
    for (let offset = 0; offset < chunk.length; ) {
      const part = chunk.subarray(offset, offset + CHUNK_BYTES - this.#bufferedBytes);
      this.#buffer.set(part, this.#bufferedBytes);
      this.#bufferedBytes += part.length;
      offset += part.length;
      if (this.#bufferedBytes === CHUNK_BYTES) await this.#flush();
    }
    return chunk.length;
  }

  async #flush(): Promise<void> {
    const chunk = this.#buffer.subarray(0, this.#bufferedBytes);
    this.#checksum.update(chunk);
    this.#sizeBytes += chunk.length;
    this.#bufferedBytes = 0;
    if (this.#fd === null) return this.#main.write(chunk);
    writeFileSync(this.#fd, chunk);
    // Yield to the event loop, so that a cancellation can arrive.
    await setImmediate();
    this.#main.signal.throwIfAborted();
  }
}
