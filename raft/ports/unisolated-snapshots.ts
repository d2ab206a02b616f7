/**
 * An FSM with a snapshot builder may read its live state in `persist`, so commands must wait until
 * `persist` has finished. A hand-written wrapper hides such an FSM from the node, but it still calls
 * the FSM's `snapshot()`. This module detects that call, whatever the wrapper does with its result.
 */
import { capabilitiesOf } from '../fsm-capabilities.ts';
import { checkSnapshot, type FSM, type FSMSnapshot } from './fsm.ts';

/**
 * Counts the calls to a watched `snapshot()` that did not come directly from a node. All nodes
 * share this counter. That is safe: at worst, a node sees another node's call and pauses its own
 * commands unnecessarily.
 */
let indirectCalls = 0;

/** Makes calls to `fsm.snapshot()` visible to {@link callSnapshot}. `fsm` must be extensible. */
export function watchSnapshotCalls(fsm: FSM): void {
  const original = fsm.snapshot;
  function snapshot(this: FSM): ReturnType<FSM['snapshot']> {
    indirectCalls += 1;
    return original.call(this);
  }
  Object.defineProperty(fsm, 'snapshot', { value: snapshot, writable: true, configurable: true });
}

/** Calls `fsm.snapshot()`. `isIsolated` is false if later commands could change the snapshot. */
export async function callSnapshot(
  fsm: FSM,
): Promise<{ snapshot: FSMSnapshot; isIsolated: boolean; hasBuilder: boolean }> {
  const before = indirectCalls;
  const result = fsm.snapshot();
  const hasBuilder = capabilitiesOf(fsm).builder !== null;
  if (hasBuilder) indirectCalls = before;
  const snapshot = checkSnapshot(await result);
  return { snapshot, hasBuilder, isIsolated: !hasBuilder && indirectCalls === before };
}
