import { copyBytes } from '../../../internal/bytes.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { HashedState } from '../../compare/digest.ts';
import { isItemized } from '../../compare/state-item.ts';
import type { FSM, FSMSnapshot } from '../../ports/fsm.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';
import { persistInto } from './persist.ts';

/** Hashing yields to the event loop after this time. */
const SLICE_MS = 5;
const PIECE_BYTES = 64 * 1024;

/** Passes the bytes of a snapshot to `use` while it is persisted, and ends when both have ended. */
async function readSnapshot(
  snapshot: FSMSnapshot,
  use: (chunks: AsyncIterable<Uint8Array>) => Promise<void>,
): Promise<void> {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const [reader, writer] = [readable.getReader(), writable.getWriter()];
  const sink: SnapshotSink = {
    id: () => 'comparison',
    async write(bytes) {
      await writer.write(copyBytes(bytes));
      return bytes.length;
    },
    close: async () => {},
    cancel: async () => {},
  };
  // The reader gets the error of `persist`.
  const persisted = persistInto(sink, snapshot)
    .then(() => writer.close())
    .catch((error: unknown) => writer.abort(error));
  async function* chunks(): AsyncGenerator<Uint8Array, void> {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      const { value } = next;
      for (let at = 0; at < value.length; at += PIECE_BYTES) {
        yield value.subarray(at, at + PIECE_BYTES);
      }
    }
  }
  try {
    await use(chunks());
  } finally {
    await Promise.allSettled([reader.cancel(), persisted]);
  }
}

/** Hashes a snapshot in slices, and releases it. Rejects soon after `signal` has aborted. */
export async function hashSnapshot(
  fsm: FSM,
  snapshot: FSMSnapshot,
  clock: Clock,
  signal: AbortSignal,
): Promise<HashedState> {
  const state = new HashedState(isItemized(fsm));
  async function inSlices<T>(parts: AsyncIterable<T>, add: (part: T) => void): Promise<void> {
    let startMs = clock.monotonicMs();
    for await (const part of parts) {
      signal.throwIfAborted();
      add(part);
      if (clock.monotonicMs() - startMs < SLICE_MS) continue;
      await new Promise<void>((resume) => clock.afterIO(resume));
      startMs = clock.monotonicMs();
    }
  }
  try {
    await readSnapshot(snapshot, (chunks) =>
      isItemized(fsm)
        ? inSlices(fsm.stateItemsIn(chunks), (item) => state.addItem(item))
        : inSlices(chunks, (bytes) => state.addBytes(bytes)),
    );
    return state;
  } finally {
    snapshot.release();
  }
}
