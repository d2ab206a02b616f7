/**
 * An FSM with a snapshot builder may read its live state in `persist`, so commands must wait until
 * `persist` has finished. A hand-written wrapper hides such an FSM from the node, but it still calls
 * the FSM's `snapshot()`. This module detects that call, whatever the wrapper does with its result.
 */
import { sharedByCopies } from '../../internal/package-copies.ts';
import { capabilitiesOf } from '../fsm-capabilities.ts';
import { checkSnapshot, type FSM, type FSMSnapshot } from './fsm.ts';

/**
 * Counts the calls to a watched `snapshot()` that did not come directly from a node. All nodes
 * share this counter. That is safe: at worst, a node sees another node's call and pauses its own
 * commands unnecessarily. The wrapped FSM may come from another copy of quorate.
 */
const indirectCalls = sharedByCopies('indirectSnapshotCalls', { count: 0 });

/**
 * The `persist` functions of snapshots that are already encoded, so that no command can change them.
 * A wrapper that replaces `persist` may read the live state, and is not in this set.
 */
export const encodedSnapshots = new WeakSet<FSMSnapshot['persist']>();

/** Makes calls to `fsm.snapshot()` visible to {@link callSnapshot}. `fsm` must be extensible. */
export function watchSnapshotCalls(fsm: FSM): void {
  const original = fsm.snapshot;
  function snapshot(this: FSM): ReturnType<FSM['snapshot']> {
    indirectCalls.count += 1;
    return original.call(this);
  }
  Object.defineProperty(fsm, 'snapshot', { value: snapshot, writable: true, configurable: true });
}

/** Calls `fsm.snapshot()`. `isIsolated` is false if later commands could change the snapshot. */
export async function callSnapshot(
  fsm: FSM,
): Promise<{ snapshot: FSMSnapshot; isIsolated: boolean; hasBuilder: boolean }> {
  const before = indirectCalls.count;
  const result = fsm.snapshot();
  const hasBuilder = capabilitiesOf(fsm).builder !== null;
  if (hasBuilder) indirectCalls.count = before;
  const snapshot = checkSnapshot(await result);
  const isIsolated = hasBuilder
    ? encodedSnapshots.has(snapshot.persist)
    : indirectCalls.count === before;
  return { snapshot, hasBuilder, isIsolated };
}
