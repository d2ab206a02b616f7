import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { wrapError } from '../../raft/errors.ts';
import type { FSMSnapshot } from '../../raft/ports/fsm.ts';
import type { SnapshotSink } from '../../raft/ports/snapshot.ts';
import { isWorkerSnapshotSink } from '../file/state-file.ts';
import { ITEM_LIMITS } from '../msgpack-codec.ts';
import { checkValue } from '../value/check-value.ts';
import { moduleOf, paceOf, SNAPSHOT_SHARE, type WorkerSnapshotInit } from './options.ts';
import { PipeReader, PipeWriter } from './pipe.ts';
import { sharedWorkers } from './pool.ts';
import { Cancellation, finish, type RunningTask } from './running-task.ts';
import { sendSlices } from './slices.ts';
import type { FileSummary } from './tasks.ts';

/** The output, and the main thread's work for it. */
interface SnapshotOutput extends Pick<RunningTask, 'work' | 'pipes'> {
  readonly target: string | MessagePort;
  readonly ports: readonly MessagePort[];
}

/** The worker writes the file. */
function toFile(path: string): SnapshotOutput {
  return { target: path, ports: [], work: [], pipes: [] };
}

/** The worker sends the bytes back, for a sink that only this thread can write to. */
function toSink(sink: SnapshotSink): SnapshotOutput {
  const { port1, port2 } = new MessageChannel();
  const chunks = new PipeReader<Uint8Array>(port1);
  const drained = async () => {
    for await (const chunk of chunks) await sink.write(chunk);
  };
  return { target: port2, ports: [port2], work: [drained()], pipes: [chunks] };
}

/** Sending makes a plain object of an instance of a class, so the worker could not refuse it. */
function checkItem(item: unknown): void {
  try {
    checkValue(item, ITEM_LIMITS);
  } catch (thrown) {
    throw wrapError('ERR_INVALID_ARGUMENT', 'expected an item that can be encoded', thrown);
  }
}

function encodeTo<Item>(
  { target, ports, work, pipes }: SnapshotOutput,
  init: WorkerSnapshotInit<Item>,
  sinkSignal?: AbortSignal,
): Promise<FileSummary> {
  const { source, encode, transfer, workers = sharedWorkers() } = init;
  const cancellation = new Cancellation(init.signal, sinkSignal);
  const { signal } = cancellation;
  const { port1, port2: slices } = new MessageChannel();
  const writer = new PipeWriter<unknown[]>(port1);
  const compress = encode?.compress === 'gzip';
  const codec = moduleOf(encode);
  const what = { kind: 'encode', slices, target, compress, codec } as const;
  const task = workers.run(what, [slices, ...ports], signal);
  const check = codec === null ? checkItem : undefined;
  const pace = paceOf(init, SNAPSHOT_SHARE);
  const sent = sendSlices(writer, { source, transfer, check, pace, signal });
  return finish({ cancellation, task, work: [...work, sent], pipes: [...pipes, writer] });
}

/**
 * Returns a snapshot for `FSM.snapshot()` whose state a worker thread encodes, compresses and
 * writes. The main thread only reads the items and sends them to the worker, in short slices with
 * time for other work in between. With a file snapshot store, the worker writes the file itself;
 * any other store gets the bytes through `SnapshotSink.write`. Beyond Go.
 *
 * The default encoding, msgpack, has null, booleans, numbers, strings, bigints of 64 bits,
 * `Uint8Array`, `Date`, arrays and plain objects, and refuses all else. The bytes are the same as
 * those of `typedFSM`: each can read the snapshots of the other.
 *
 * `persist()` rejects with a `RaftError`: `ERR_SNAPSHOT_WORKER` if the worker crashed, ran out of
 * memory or could not write (see `cause`), `ERR_SNAPSHOT_CANCELLED` if `signal` was aborted or the
 * sink cancelled, `ERR_INVALID_ARGUMENT` for an item that cannot be sent or encoded. It rejects
 * with the same error if the source or the sink throws one. The worker has stopped then.
 *
 * @throws `RaftError` (`ERR_INVALID_ARGUMENT`) for a `sliceMs` or `share` out of range
 *
 * @example
 * ```ts
 * import { newCowMap } from 'quorate/snapshot';
 * import { workerRestore, workerSnapshot } from 'quorate/snapshot/worker';
 *
 * let state = newCowMap<string, Uint8Array>();
 *
 * function snapshot() {
 *   const source = state.snapshot();
 *   return workerSnapshot({ source, release: () => source.release() });
 * }
 *
 * async function restore(reader: AsyncIterable<Uint8Array>) {
 *   const restored = newCowMap<string, Uint8Array>();
 *   const apply = ([key, value]: [string, Uint8Array]) => restored.set(key, value);
 *   await workerRestore({ reader, apply });
 *   state = restored;
 * }
 * ```
 */
export function workerSnapshot<Item>(init: WorkerSnapshotInit<Item>): FSMSnapshot {
  paceOf(init, SNAPSHOT_SHARE);
  return {
    persist: (sink) => persistInWorker(sink, init),
    release: () => init.release?.(),
  };
}

/** What `workerSnapshot(init).persist(sink)` does. */
export async function persistInWorker<Item>(
  sink: SnapshotSink,
  init: WorkerSnapshotInit<Item>,
): Promise<void> {
  if (isWorkerSnapshotSink(sink)) {
    const write = (path: string, signal: AbortSignal) => encodeTo(toFile(path), init, signal);
    if (await sink.writeInWorker(write)) return;
  }
  await encodeTo(toSink(sink), init);
}
