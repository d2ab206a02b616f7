import { MessageChannel } from 'node:worker_threads';
import { onAbort } from '../../internal/abort.ts';
import { asError } from '../../raft/errors.ts';
import type { FSM } from '../../raft/ports/fsm.ts';
import type { SnapshotBuild, SnapshotBuilder } from '../../raft/ports/snapshot-builder.ts';
import { SnapshotStoreError } from '../../raft/ports/snapshot-store-error.ts';
import { CHUNK_BYTES, FileSnapshotReader } from '../file/file-snapshot-reader.ts';
import { isWorkerSnapshotSink } from '../file/state-file.ts';
import {
  type BuildRequest,
  type BuildResponse,
  type BuildTask,
  type FileSummary,
  packEntries,
} from './protocol.ts';
import type { SnapshotThread } from './thread.ts';

/** The methods that determine what a snapshot contains. */
export const FSM_METHODS = ['apply', 'applyBatch', 'storeConfiguration', 'snapshot', 'restore'];

/** The main thread's side of a snapshot worker: starts builds and serves their requests. */
export class WorkerBuilder implements SnapshotBuilder {
  readonly #thread: SnapshotThread;
  readonly #fsm: FSM;
  readonly #originalMethods: ReadonlyMap<string, unknown>;
  #replacedMethod: Error | null = null;

  /**
   * @param thread has already loaded the FSM module
   * @param fsm the live FSM, before the application has had access to it
   */
  constructor(thread: SnapshotThread, fsm: FSM) {
    this.#thread = thread;
    this.#fsm = fsm;
    this.#originalMethods = new Map(FSM_METHODS.map((name) => [name, Reflect.get(fsm, name)]));
  }

  get failure(): Error | null {
    this.#replacedMethod ??= this.#findReplacedMethod();
    return this.#thread.failure ?? this.#replacedMethod;
  }

  /**
   * Returns an error if the application has replaced a method of the live FSM. The worker's FSM
   * still has the original method, so its state could differ.
   */
  #findReplacedMethod(): Error | null {
    for (const [name, method] of this.#originalMethods) {
      if (Reflect.get(this.#fsm, name) === method) continue;
      return new Error(
        `the FSM's ${name}() was replaced after withSnapshotWorker() returned, so the worker ` +
          "thread's FSM may behave differently; replace it inside the module's factory instead",
      );
    }
    return null;
  }

  async build(build: SnapshotBuild): Promise<void> {
    const { sink } = build;
    const wroteFile =
      isWorkerSnapshotSink(sink) &&
      (await sink.writeInWorkerThread((path) => this.#run(build, path)));
    if (!wroteFile) await this.#run(build, null);
  }

  close(): Promise<void> {
    return this.#thread.terminate(
      new Error(
        'the worker thread was terminated by an earlier shutdown(); ' +
          'call withSnapshotWorker() once for each newRaft()',
      ),
    );
  }

  async #run(build: SnapshotBuild, outputPath: string | null): Promise<FileSummary> {
    const { base, config, sink, signal } = build;
    signal.throwIfAborted();
    const respond = newResponder(build);
    const { port1: port, port2: workerPort } = new MessageChannel();
    const removeAbortListener = onAbort(signal, () => port.close());
    let storeError: Error | undefined;
    let responding = Promise.resolve();
    const onRequest = (request: BuildRequest): void => {
      responding = responding.then(async () => {
        try {
          if (storeError !== undefined) return;
          const response = await respond(request);
          port.postMessage(response, response === null ? [] : [response.buffer]);
        } catch (thrown) {
          storeError = request.kind === 'write' ? new SnapshotStoreError(thrown) : asError(thrown);
          port.close();
        }
      });
    };
    port.on('message', onRequest);
    try {
      const task = {
        port: workerPort,
        base: describeBase(base),
        config,
        sinkID: sink.id(),
        outputPath,
      };
      const result = await this.#thread.run('build', task, [workerPort]);
      if (!('outputError' in result)) return result;
      const { message, code } = result.outputError;
      throw new SnapshotStoreError(Object.assign(new Error(message), { code }));
    } catch (error) {
      throw storeError ?? error;
    } finally {
      removeAbortListener();
      port.off('message', onRequest);
      port.close();
      // Best effort. If the thread has stopped, the next snapshot reports it.
      this.#thread.run('releaseMemory', null).catch(() => {});
      // The caller may close the stores once the build has settled.
      await responding;
    }
  }
}

function describeBase(base: SnapshotBuild['base']): BuildTask['base'] {
  if (base === null) return null;
  const { id, index, term, size } = base.meta;
  const { source } = base.reader;
  const file = source instanceof FileSnapshotReader ? source.stateFile : null;
  return { meta: { id, index, term, size }, file };
}

/** Returns a function that handles the worker's requests for one build. */
function newResponder({ base, entries, sink }: SnapshotBuild) {
  const batches = entries[Symbol.asyncIterator]();
  const chunks = transferableChunks(base?.reader ?? []);
  return async (request: BuildRequest): Promise<BuildResponse> => {
    switch (request.kind) {
      case 'readBase':
        return (await chunks.next()).value ?? null;
      case 'readEntries': {
        const batch = await batches.next();
        return batch.done ? null : packEntries(batch.value);
      }
      case 'write':
        await sink.write(request.chunk);
        return null;
    }
  };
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
