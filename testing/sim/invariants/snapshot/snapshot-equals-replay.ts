import type { Invariant } from '../../checker/invariant-checker.ts';
import { parseSnapshotState } from '../../checker/snapshot-state.ts';
import type { FSMState } from '../../world/sim-fsm.ts';

/**
 * A snapshot's state equals either the result of replaying the log up to its index or a state
 * submitted in a user restore.
 */
export const snapshotEqualsReplay: Invariant = {
  name: 'snapshot-equals-replay',
  source: 'Raft paper, §7 (the snapshot replaces the log up to its last included index)',
  watch(_facts, violated) {
    const known = new Map<number, FSMState[]>();
    const add = (state: FSMState): void => {
      const states = known.get(state.index);
      if (states === undefined) known.set(state.index, [state]);
      else if (!states.some((one) => isSame(one, state))) states.push(state);
    };
    return {
      offered: add,
      replayed: add,
      applied: (_node, _log, state) => add(state),
      writeSynced({ id, disk }, write) {
        // A bit may flip before the snapshot is durable.
        if (write.kind !== 'snapshot' || disk.isCorrupt) return;
        const state = parseSnapshotState(write.snapshot.bytes);
        const states = known.get(state.index);
        // A user's state machine has its own snapshot format.
        if (states === undefined || states.some((one) => isSame(one, state))) return;
        violated(`${id} wrote a snapshot at index ${state.index} that differs from log replay`);
      },
      restored(node, state) {
        const states = known.get(state.index) ?? [];
        if (state.index === 0 || states.some((one) => isSame(one, state))) return;
        violated(
          `${node.id} restored a state at index ${state.index} that ` +
            (states.length === 0 ? 'no server ever reached' : 'differs from log replay'),
        );
      },
    };
  },
};

function isSame(a: FSMState, b: FSMState): boolean {
  return a.count === b.count && a.historyHash === b.historyHash && a.contentHash === b.contentHash;
}
