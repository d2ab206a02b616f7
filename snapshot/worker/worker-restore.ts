import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { checkStream } from '../../internal/checks.ts';
import { hasMethod } from '../../internal/shapes.ts';
import { asError, hasCode } from '../../raft/errors.ts';
import { FileSnapshotReader } from '../file/file-snapshot-reader.ts';
import type { StateFile } from '../file/state-file.ts';
import { moduleOf, paceOf, RESTORE_SHARE, type WorkerRestoreInit } from './options.ts';
import { PipeClosedError, PipeReader, PipeWriter } from './pipe.ts';
import { sharedWorkers } from './pool.ts';
import { Cancellation, finish, type RunningTask } from './running-task.ts';
import { Turns } from './slices.ts';

/** Larger chunks are sent to the worker in pieces. */
const PIECE_BYTES = 256 * 1024;

/** The input, and the main thread's work to provide it. */
interface RestoreInput extends Pick<RunningTask, 'work' | 'pipes'> {
  readonly source: StateFile | MessagePort;
  readonly ports: readonly MessagePort[];
}

function wrapped(reader: AsyncIterable<Uint8Array>): unknown {
  return hasMethod(reader, 'wrappedReadCloser') ? reader.wrappedReadCloser() : reader;
}

/** The file behind what `FSM.restore` was given; null when there is none that a thread can open. */
function stateFileOf(reader: AsyncIterable<Uint8Array>): StateFile | null {
  const store = wrapped(reader);
  return store instanceof FileSnapshotReader ? store.stateFile : null;
}

function fromFile(file: StateFile): RestoreInput {
  return { source: file, ports: [], work: [], pipes: [] };
}

async function sendChunks(
  writer: PipeWriter<Uint8Array>,
  reader: AsyncIterator<Uint8Array>,
): Promise<void> {
  for await (const chunk of { [Symbol.asyncIterator]: () => reader }) {
    for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
      const piece = new Uint8Array(chunk.subarray(at, at + PIECE_BYTES));
      await writer.room();
      writer.post(piece, [piece.buffer]);
    }
  }
  writer.end();
}

function fromReader(reader: AsyncIterator<Uint8Array>): RestoreInput {
  const { port1, port2 } = new MessageChannel();
  const writer = new PipeWriter<Uint8Array>(port1);
  return { source: port2, ports: [port2], work: [sendChunks(writer, reader)], pipes: [writer] };
}

/** The options that do not depend on one snapshot. */
type Options = Omit<WorkerRestoreInit<unknown>, 'apply' | 'reader'>;

async function* decoded(
  { source, ports, work, pipes }: RestoreInput,
  options: Options,
): AsyncGenerator<unknown[], undefined> {
  const { workers = sharedWorkers(), decode } = options;
  const cancellation = new Cancellation(options.signal);
  const { port1, port2: slices } = new MessageChannel();
  const reader = new PipeReader<unknown[]>(port1);
  const what = { kind: 'decode', slices, source, codec: moduleOf(decode) } as const;
  const task = workers.run(what, [slices, ...ports], cancellation.signal);
  const finished = finish({ cancellation, task, work, pipes });
  // A worker that did not start does not close its end.
  finished.catch(() => reader.close());
  try {
    yield* reader;
    await finished;
  } catch (thrown) {
    // The task has the cause of a closed pipe.
    if (thrown instanceof PipeClosedError) await finished;
    throw thrown;
  } finally {
    cancellation.cancel();
    reader.close();
    await finished.catch(() => {});
  }
}

/** The file may have been deleted between its opening here and in the worker. */
function isGone(thrown: unknown): boolean {
  return hasCode(asError(thrown).cause, 'ENOENT');
}

/** Reads the items of a snapshot, slice by slice. */
async function* slicesOf(
  reader: AsyncIterable<Uint8Array>,
  options: Options,
): AsyncGenerator<unknown[], undefined> {
  const file = stateFileOf(reader);
  const chunks = reader[Symbol.asyncIterator]();
  let hasBegun = false;
  try {
    if (file !== null) {
      try {
        for await (const slice of decoded(fromFile(file), options)) {
          hasBegun = true;
          yield slice;
        }
        return;
      } catch (thrown) {
        if (hasBegun || !isGone(thrown)) throw thrown;
      }
    }
    yield* decoded(fromReader(chunks), options);
  } finally {
    await chunks.return?.();
  }
}

/** Reads the items of a snapshot, one by one, and yields to the event loop after each slice. */
export async function* itemsInWorker(
  reader: AsyncIterable<Uint8Array>,
  options: Options,
): AsyncGenerator<unknown, undefined> {
  const turns = new Turns(paceOf(options, RESTORE_SHARE));
  for await (const slice of slicesOf(reader, options)) {
    for (const item of slice) {
      yield item;
      if (turns.isOver) await turns.turn();
    }
  }
}

/**
 * Reads a snapshot of {@link workerSnapshot} or a `typedFSM`, for `FSM.restore()`. A worker thread
 * reads, verifies, unzips and decodes it; the main thread only passes the items to `apply`, in
 * short slices with time for other work in between. Beyond Go.
 *
 * Rejects with a `RaftError`: `ERR_MALFORMED_SNAPSHOT` if the snapshot is of another kind or
 * incomplete, `ERR_SNAPSHOT_CORRUPT` if the file has changed since it was opened,
 * `ERR_SNAPSHOT_WORKER` if the worker crashed, ran out of memory or could not read (see `cause`),
 * `ERR_SNAPSHOT_CANCELLED` if `signal` was aborted, `ERR_INVALID_ARGUMENT`. It rejects with the
 * same error if `apply` or the reader throws one. Some items may have been applied by then: build a
 * new state, and use it only at the end.
 *
 * The `Uint8Array`s of several items may share a buffer of 64 KiB: copy one that you keep alone.
 */
export async function workerRestore<Item>(init: WorkerRestoreInit<Item>): Promise<void> {
  const turns = new Turns(paceOf(init, RESTORE_SHARE));
  const { reader, apply } = init;
  checkStream('reader', reader);
  for await (const slice of slicesOf(reader, init)) {
    for (const item of slice) {
      // The application knows the type of the items it wrote.
      apply(item as Item);
      if (turns.isOver) await turns.turn();
    }
  }
}
