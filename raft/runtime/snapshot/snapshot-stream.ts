import { copyBytes } from '../../../internal/bytes.ts';
import { fillYoungHeap } from '../../../internal/memory/gc.ts';
import type { LateCalls } from '../../late-calls.ts';
import type { FSMSnapshot } from '../../ports/fsm.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';
import { persistInto } from './persist.ts';

export const STREAM_CHUNK_BYTES = 256 * 1024;
/** Roughly how many times each byte is copied between the database and the network. */
const BUFFERS_PER_BYTE = 4;

/** Exposes an FSM snapshot as a byte stream with backpressure. */
export class SnapshotStream {
  readonly #snapshot: FSMSnapshot;
  readonly #lateCalls: LateCalls | undefined;
  readonly #listeners: (() => void)[] = [];
  readonly #pipe: TransformStream<Uint8Array, Uint8Array>;
  #abort: (reason: Error) => void = () => {};
  #persisted: Promise<void> | null = null;
  #ending: Promise<void> | null = null;

  constructor(snapshot: FSMSnapshot, lateCalls?: LateCalls) {
    this.#snapshot = snapshot;
    this.#lateCalls = lateCalls;
    this.#pipe = new TransformStream({
      start: (controller) => {
        this.#abort = (reason) => controller.error(reason);
      },
    });
  }

  /** True once {@link end} has been called. */
  get hasEnded(): boolean {
    return this.#ending !== null;
  }

  /** Calls `listener` when the snapshot is released. */
  whenEnded(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Call at most once. Rejects with the `persist` error or the reason passed to {@link end}. */
  async *chunks(): AsyncGenerator<Uint8Array, void> {
    const reader = this.#pipe.readable.getReader();
    if (this.#ending === null) this.#persisted = this.#persist();
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      const { value } = next;
      for (let at = 0; at < value.length; at += STREAM_CHUNK_BYTES) {
        yield value.subarray(at, at + STREAM_CHUNK_BYTES);
      }
    }
  }

  /** Fails the next write, waits for `persist` to return, and releases the snapshot. */
  end(reason = new Error('the snapshot stream was closed')): Promise<void> {
    this.#ending ??= (async () => {
      this.#abort(reason);
      await this.#persisted;
      try {
        await this.#snapshot.release();
      } finally {
        for (const listener of this.#listeners) listener();
      }
    })();
    return this.#ending;
  }

  async #persist(): Promise<void> {
    const writer = this.#pipe.writable.getWriter();
    const sink: SnapshotSink = {
      id: () => 'stream',
      async write(bytes) {
        fillYoungHeap(BUFFERS_PER_BYTE * bytes.length);
        await writer.write(copyBytes(bytes));
        return bytes.length;
      },
      close: async () => {},
      cancel: async () => {},
    };
    try {
      await persistInto(sink, this.#snapshot, undefined, undefined, this.#lateCalls);
      await writer.close();
    } catch (error) {
      await writer.abort(error).catch(() => {}); // the stream was already aborted
    }
  }
}
