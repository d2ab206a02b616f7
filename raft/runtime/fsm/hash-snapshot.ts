import type { Clock } from '../../../internal/time/clock.ts';
import { HashedState } from '../../../operator/compare/digest.ts';
import type { FSM } from '../../ports/fsm.ts';
import { isItemized } from '../../typed/state-item.ts';
import { inSlices, type SnapshotStream } from './snapshot-stream.ts';

/** Hashes a snapshot in slices, and releases it. Rejects soon after `signal` has aborted. */
export async function hashSnapshot(
  fsm: FSM,
  snapshot: SnapshotStream,
  clock: Clock,
  signal: AbortSignal,
): Promise<HashedState> {
  const state = new HashedState(isItemized(fsm));
  async function addAll<T>(parts: AsyncIterable<T>, add: (part: T) => void): Promise<void> {
    for await (const part of inSlices(parts, clock)) {
      signal.throwIfAborted();
      add(part);
    }
  }
  try {
    const chunks = snapshot.chunks();
    if (isItemized(fsm)) await addAll(fsm.stateItemsIn(chunks), (item) => state.addItem(item));
    else await addAll(chunks, (bytes) => state.addBytes(bytes));
    return state;
  } finally {
    await snapshot.end();
  }
}
