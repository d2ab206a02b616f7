import { onAbort } from '../../../internal/abort.ts';
import { forwardTo } from '../../../internal/forward-to.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { TimeSlices } from '../../../internal/time/time-slicer.ts';
import { assertBytes } from '../../../internal/validators.ts';
import { asError, throwIfError } from '../../errors.ts';
import type { FSM, FSMSnapshot } from '../../ports/fsm.ts';
import { type SnapshotSink, sinkStreams } from '../../ports/snapshot.ts';
import { callSnapshot } from '../../ports/unisolated-snapshots.ts';
import { SlicingWriter } from './slicing-writer.ts';

function closedError(): RaftError {
  const message = 'the snapshot is closed for writing: persist() must await all its writes';
  return new RaftError('ERR_SNAPSHOT_CLOSED', message);
}

/** Tracks an FSM's writes to a sink, since the FSM might not await them or check their errors. */
class WriteTracker {
  readonly streams: { readonly writableFinished: boolean }[] = [];
  /** Resolves when all writes so far have settled. The first error is stored in `#failure`. */
  #settled: Promise<unknown> = Promise.resolve();
  #failure: Error | null = null;
  #hasEnded = false;
  /** The reject function of each pending write. */
  readonly #pending = new Set<(reason: unknown) => void>();

  track(write: () => Promise<number>): Promise<number> {
    if (this.#hasEnded) {
      this.#failure ??= closedError();
      return Promise.reject(this.#failure);
    }
    const fail = (thrown: unknown): void => {
      this.#failure ??= asError(thrown);
    };
    try {
      const result = this.#interruptible(write());
      const settled = result.catch(fail);
      this.#settled = this.#settled.then(() => settled);
      return result;
    } catch (thrown) {
      fail(thrown);
      throw thrown;
    }
  }

  #interruptible(write: Promise<number>): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#pending.add(reject);
      Promise.resolve(write).then((bytes) => {
        this.#pending.delete(reject);
        resolve(bytes);
      }, reject);
    });
  }

  /** Rejects pending writes without waiting for the sink, where a huge one can take minutes. */
  interrupt(reason: unknown): void {
    for (const reject of this.#pending) reject(reason);
  }

  /** Rejects all later writes. */
  seal(): void {
    this.#hasEnded = true;
  }

  /** Waits for all writes, and rejects if one has failed. */
  async end(): Promise<void> {
    this.seal();
    await this.#settled;
    if (this.#failure !== null) throw this.#failure;
    if (this.streams.some((stream) => !stream.writableFinished)) {
      throw new RaftError(
        'ERR_SNAPSHOT',
        'the stream from createSinkStream() did not finish: persist() must return or await the ' +
          'pipeline() from node:stream/promises, and must not suppress its error',
      );
    }
  }
}

/**
 * Lets an FSM write its snapshot. Also rejects if a write has failed, or if the FSM cancels the
 * sink or returns an error, as code ported from Go does. Otherwise the log would be compacted
 * without a complete snapshot, because `close()` of a canceled sink succeeds.
 *
 * @param signal once aborted, pending and later writes reject with its reason, which aborts a
 *   running `persist`. The caller must then cancel the sink.
 * @param onSinkCall receives the result of each write or close, before `persist` does
 */
export async function persistInto(
  sink: SnapshotSink,
  snapshot: FSMSnapshot,
  signal?: AbortSignal,
  onSinkCall?: (result: Promise<unknown>) => void,
): Promise<void> {
  const ends: string[] = [];
  const writes = new WriteTracker();
  let closed: Promise<void> | null = null;
  let isOver = false;
  const writer = new SlicingWriter((chunk) => {
    if (signal?.aborted) return Promise.reject(signal.reason);
    // After `persist` has failed, the caller may close the sink's file.
    if (isOver) return Promise.reject(closedError());
    const result = sink.write(chunk);
    onSinkCall?.(result);
    return result;
  });
  // These methods are own properties, so the FSM can wrap the sink with spread or spy on it.
  const watched: SnapshotSink = {
    id: () => sink.id(),
    write: (chunk) => writes.track(() => writer.write(chunk)),
    close() {
      ends.push('close');
      closed ??= writes.end().then(() => sink.close());
      onSinkCall?.(closed);
      return closed;
    },
    cancel() {
      ends.push('cancel');
      const cancel = () => sink.cancel();
      // If close() was called first, wait for it to finish before canceling.
      return closed === null ? cancel() : closed.then(cancel, cancel);
    },
  };
  Object.setPrototypeOf(watched, forwardTo(sink));
  sinkStreams.set(watched, writes.streams);
  const stopListening = signal && onAbort(signal, () => writes.interrupt(signal.reason));
  try {
    throwIfError(await snapshot.persist(watched));
    if (ends[0] === 'cancel') {
      const text = 'persist() canceled the sink, but did not throw an error';
      throw new RaftError('ERR_SNAPSHOT_CANCELLED', text);
    }
    await (closed ?? writes.end());
  } finally {
    isOver = true;
    writes.seal();
    stopListening?.();
  }
}

/** Returns a sink for a `persist` that may close or cancel it, as in Go, which then does nothing. */
export function writeOnly(sink: Pick<SnapshotSink, 'id' | 'write'>): SnapshotSink {
  const ignore = async (): Promise<void> => {};
  return {
    id: () => sink.id(),
    write: (chunk) => sink.write(chunk),
    close: ignore,
    cancel: ignore,
  };
}

/** Collects a snapshot in memory. */
export class MemorySink implements SnapshotSink {
  readonly chunks: Uint8Array[] = [];
  sizeBytes = 0;
  readonly #maxBytes: number;
  readonly #slices: TimeSlices;

  /**
   * @param maxBytes writes beyond this size reject
   * @param slices makes writes yield to the event loop, as those to a file do
   */
  constructor(maxBytes = Number.POSITIVE_INFINITY, slices = new TimeSlices()) {
    this.#maxBytes = maxBytes;
    this.#slices = slices;
  }

  get isFull(): boolean {
    return this.sizeBytes > this.#maxBytes;
  }

  id(): string {
    return 'memory';
  }

  async write(chunk: Uint8Array): Promise<number> {
    const offset = this.sizeBytes;
    this.sizeBytes += assertBytes('chunk', chunk).length;
    if (this.isFull) {
      throw new RaftError('ERR_SNAPSHOT_CANCELLED', 'the snapshot is too large to be verified');
    }
    this.accept(chunk, offset);
    if (this.#slices.isDue) await this.#slices.next();
    return chunk.length;
  }

  async close(): Promise<void> {}

  async cancel(): Promise<void> {}

  protected accept(chunk: Uint8Array, _offset: number): void {
    this.chunks.push(new Uint8Array(chunk));
  }
}

/** Takes a snapshot of `fsm`, writes it to `sink` and releases it. */
export async function persistFSM(
  fsm: FSM,
  sink: SnapshotSink,
  signal?: AbortSignal,
): Promise<void> {
  const { snapshot } = await callSnapshot(fsm);
  try {
    await persistInto(sink, snapshot, signal);
  } finally {
    await snapshot.release();
  }
}
